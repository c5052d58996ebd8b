//go:build unix

package assemble

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// openFlags keep a link, pipe or terminal that has taken a file's place from having any effect.
const openFlags = syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_NOCTTY

// permits reports whether f was opened for reading and, if asked, for writing at any offset.
func permits(f *os.File, write bool) bool {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if write {
		return err == nil && flags&(unix.O_ACCMODE|unix.O_APPEND) == unix.O_RDWR
	}
	_, readErr := unix.Pread(int(f.Fd()), nil, 0) // refuses O_PATH too, whose flags look like O_RDONLY
	return err == nil && readErr == nil
}

// sameOwner matters since another user's new file may get the inode number of a deleted one.
func sameOwner(a, b fs.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Uid == b.Sys().(*syscall.Stat_t).Uid
}
