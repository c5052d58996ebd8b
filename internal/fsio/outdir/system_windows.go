package outdir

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

func ownerOf(fs.FileInfo) int { return os.Geteuid() }

// DeviceOf identifies the volume of a file.
func DeviceOf(fs.FileInfo) uint64 { return 0 }

// IsOwn reports whether this process may change a file's mode.
func IsOwn(fs.FileInfo) bool { return true }

// SameOwner reports whether two files belong to one user, as far as their attributes tell.
func SameOwner(_, _ fs.FileInfo) bool { return true }

// IsWritable reports whether this process may write to a place.
func IsWritable(Place) bool { return true }

// Allocated returns the bytes that a file takes on disk.
func Allocated(info fs.FileInfo) int64 { return info.Size() }

// IsPinned reports whether a file in a writable folder can be neither replaced nor overwritten.
func IsPinned(Place, fs.FileInfo) bool { return false }

// Rename moves a file, and replaces any at the new name.
func Rename(from, to Place) error { return outfile.Rename(from.Path(), to.Path()) }

// RemoveFolder removes an empty folder, and reports whether it did.
func RemoveFolder(p Place) bool {
	return outfile.Retry(func() error { return syscall.Rmdir(p.Path()) }) == nil
}

// KeptModes are the permissions that a file can have or lack: here, the read-only attribute.
const KeptModes = 0o200

// isHeld reports whether another process has the folder's LockName open.
func isHeld(f *Folder) bool {
	name, _ := syscall.UTF16PtrFromString(f.At(LockName).Path())
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ, syscall.FILE_SHARE_READ, nil, syscall.OPEN_EXISTING, 0, 0)
	if err == nil {
		syscall.CloseHandle(h)
	}
	return errno.Is(err, errno.InUse)
}

// Remove takes the place of os.Root's, and waits for a program that has the file open.
func (f *Folder) Remove(name string) error {
	return outfile.Retry(func() error { return f.Root.Remove(name) })
}

// OpenFile waits likewise.
func (f *Folder) OpenFile(name string, flag int, mode fs.FileMode) (file *os.File, err error) {
	err = outfile.Retry(func() error { file, err = f.Root.OpenFile(name, flag, mode); return err })
	return file, err
}

// Claim keeps out the programs that would prevent a file's removal, until the result is closed. That may be nil.
func Claim(p Place) *os.File {
	const shareAll = syscall.FILE_SHARE_READ | syscall.FILE_SHARE_WRITE | syscall.FILE_SHARE_DELETE
	name, _ := syscall.UTF16PtrFromString(p.Path())
	h, err := syscall.CreateFile(name, windows.DELETE, shareAll, nil, syscall.OPEN_EXISTING, 0, 0)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(h), p.Path())
}

// OpenClaimed reads such a file. Unlike os.Open, a root allows its removal meanwhile.
func OpenClaimed(path string) (*os.File, error) { return os.OpenInRoot(filepath.Split(path)) }
