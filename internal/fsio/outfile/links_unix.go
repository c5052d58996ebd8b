//go:build !windows

package outfile

import (
	"io/fs"
	"syscall"
)

// Names returns how many names a file has: 0 once it is deleted, and several after a copy by hard links, which a write
// in place would change too.
func Names(info fs.FileInfo) int {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Nlink)
	}
	return 1
}
