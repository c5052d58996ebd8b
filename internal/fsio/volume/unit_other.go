//go:build !linux && !windows

package volume

import "golang.org/x/sys/unix"

// unitOf returns the unit in which a file system counts its space, in bytes. These systems call it the block
// size.
func unitOf(st *unix.Statfs_t) int64 { return int64(st.Bsize) }
