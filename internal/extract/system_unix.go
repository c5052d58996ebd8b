//go:build unix

package extract

import (
	"io/fs"
	"syscall"
)

// readFlags keep a pipe or terminal that has taken a file's place from having any effect.
const readFlags = syscall.O_NONBLOCK | syscall.O_NOCTTY

func sameOwner(a, b fs.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Uid == b.Sys().(*syscall.Stat_t).Uid
}

// allocated returns the bytes that a file takes on disk.
func allocated(info fs.FileInfo) int64 { return int64(info.Sys().(*syscall.Stat_t).Blocks) * 512 }
