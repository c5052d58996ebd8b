//go:build unix

package scan

import (
	"io/fs"
	"syscall"
)

func identityOf(info fs.FileInfo) (device, inode uint64) {
	s := info.Sys().(*syscall.Stat_t)
	return uint64(s.Dev), uint64(s.Ino)
}
