package volume

import "golang.org/x/sys/unix"

// unitOf returns the unit in which a file system counts its space, in bytes. That is the fragment size if it has
// one; its block size is then only the preferred size of a read.
func unitOf(st *unix.Statfs_t) int64 {
	if st.Frsize > 0 {
		return int64(st.Frsize)
	}
	return int64(st.Bsize)
}
