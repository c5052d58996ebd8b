package reflink

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Likely reports whether dir is on a kind of file system that can clone.
func Likely(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return false
	}
	kind := uint32(st.Type) // its width and sign depend on the processor
	return kind == unix.BTRFS_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC
}

// Clone has the effect of copying size bytes from src to dst. After an error that range of dst is undefined.
func Clone(dst *os.File, to int64, src *os.File, from, size int64) error {
	// The kernel takes a size of 0 for the rest of the file.
	if size == 0 || size%PageSize != 0 || from%PageSize != 0 || to%PageSize != 0 {
		return errors.ErrUnsupported
	}
	span := unix.FileCloneRange{Src_fd: int64(src.Fd()), Src_offset: uint64(from), Src_length: uint64(size), Dest_offset: uint64(to)}
	return unix.IoctlFileCloneRange(int(dst.Fd()), &span)
}
