//go:build unix

package inplace

import (
	"io/fs"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// openFlags keep a link, pipe or terminal that has taken a file's place from having any effect.
const openFlags = syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_NOCTTY

func identityOf(info fs.FileInfo) stamp {
	st := info.Sys().(*syscall.Stat_t)
	return stamp{Device: uint64(st.Dev), Inode: st.Ino, Owner: st.Uid}
}

// liesAt reports whether the absolute path leads to the file of info through no symbolic link. Each folder is opened
// from its parent, so a link cannot slip in between two checks.
func liesAt(path string, info fs.FileInfo) bool {
	flags := unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC
	if runtime.GOOS == "linux" {
		flags |= 0x200000 // O_PATH, which needs no permission to list the folder
	}
	dir, err := unix.Open("/", flags, 0)
	for name := range strings.SplitSeq(filepath.Dir(path), "/") {
		if parent := dir; err == nil && name != "" {
			dir, err = unix.Openat(parent, name, flags, 0)
			unix.Close(parent)
		}
	}
	if err != nil {
		return false
	}
	defer unix.Close(dir)

	var st unix.Stat_t
	want := identityOf(info)
	return unix.Fstatat(dir, filepath.Base(path), &st, unix.AT_SYMLINK_NOFOLLOW) == nil && uint64(st.Dev) == want.Device && st.Ino == want.Inode
}
