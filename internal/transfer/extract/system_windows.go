package extract

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const readFlags = 0

// Access lists decide here, and only a write shows their verdict.

func ownerOf(fs.FileInfo) int          { return os.Geteuid() }
func deviceOf(fs.FileInfo) uint64      { return 0 }
func isOwn(fs.FileInfo) bool           { return true }
func isWritable(place) bool            { return true }
func allocated(info fs.FileInfo) int64 { return info.Size() }
func isPinned(place, fs.FileInfo) bool { return false }
func rename(from, to place) error      { return outfile.Rename(from.path(), to.path()) }

func removeFolder(p place) bool {
	return outfile.Retry(func() error { return syscall.Rmdir(p.path()) }) == nil
}

// keptModes are the permissions that a file can have or lack: here, the read-only attribute.
const keptModes = 0o200

// isHeld reports whether another get has a stage's journal open.
func isHeld(f *folder) bool {
	name, _ := syscall.UTF16PtrFromString(place{f, journalName}.path())
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ, syscall.FILE_SHARE_READ, nil, syscall.OPEN_EXISTING, 0, 0)
	if err == nil {
		syscall.CloseHandle(h)
	}
	return errno.Is(err, errno.InUse)
}

// Remove takes the place of os.Root's, and waits for a program that has the file open.
func (f *folder) Remove(name string) error {
	return outfile.Retry(func() error { return f.Root.Remove(name) })
}

// OpenFile waits likewise.
func (f *folder) OpenFile(name string, flag int, mode fs.FileMode) (file *os.File, err error) {
	err = outfile.Retry(func() error { file, err = f.Root.OpenFile(name, flag, mode); return err })
	return file, err
}

// claim keeps out the programs that would prevent a file's removal, until the result is closed. That may be nil.
func claim(p place) *os.File {
	const shareAll = syscall.FILE_SHARE_READ | syscall.FILE_SHARE_WRITE | syscall.FILE_SHARE_DELETE
	name, _ := syscall.UTF16PtrFromString(p.path())
	h, err := syscall.CreateFile(name, windows.DELETE, shareAll, nil, syscall.OPEN_EXISTING, 0, 0)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(h), p.path())
}

// openClaimed reads such a file. Unlike os.Open, a root allows its removal meanwhile.
func openClaimed(path string) (*os.File, error) { return os.OpenInRoot(filepath.Split(path)) }
