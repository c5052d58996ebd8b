//go:build unix

package inplace

import (
	"io/fs"
	"syscall"
)

// openFlags keep a link, pipe or terminal that has taken a file's place from having any effect.
const openFlags = syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_NOCTTY

func identityOf(info fs.FileInfo) stamp {
	st := info.Sys().(*syscall.Stat_t)
	return stamp{Device: uint64(st.Dev), Inode: st.Ino, Owner: st.Uid}
}
