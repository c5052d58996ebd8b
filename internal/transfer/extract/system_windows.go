package extract

import (
	"io/fs"
	"os"
	"syscall"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

const readFlags = 0

// Access lists decide here, and only a write shows their verdict.

func ownerOf(fs.FileInfo) int          { return os.Geteuid() }
func deviceOf(fs.FileInfo) uint64      { return 0 }
func isOwn(fs.FileInfo) bool           { return true }
func isWritable(place) bool            { return true }
func allocated(info fs.FileInfo) int64 { return info.Size() }
func removeFolder(p place) bool        { return syscall.Rmdir(p.path()) == nil }
func rename(from, to place) error      { return os.Rename(from.path(), to.path()) }

// isPinned reports the read-only attribute, which forbids replacing a file.
func isPinned(_ place, info fs.FileInfo) bool { return !info.IsDir() && info.Mode()&0o200 == 0 }

// isHeld reports whether another get has a stage's journal open.
func isHeld(f *folder) bool {
	name, _ := syscall.UTF16PtrFromString(place{f, journalName}.path())
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ, syscall.FILE_SHARE_READ, nil, syscall.OPEN_EXISTING, 0, 0)
	if err == nil {
		syscall.CloseHandle(h)
	}
	return errno.Is(err, errno.InUse)
}
