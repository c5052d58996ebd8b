//go:build !windows

package volume

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// filesMin is how many inodes must be free. A database creates a few files at a time, and waits for ever for one
// that it cannot create.
const filesMin = 16

// Space returns the bytes that this user may still write to the file system of
// dir, and its size in bytes. Nothing is free where no more files can be made.
func Space(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	free, total = spaceOf(&st)
	return free, total, nil
}

func spaceOf(st *unix.Statfs_t) (free, total int64) {
	unit := unitOf(st)
	total = int64(st.Blocks) * unit
	if st.Files > 0 && int64(st.Ffree) < filesMin { // some file systems count no files
		return 0, total
	}
	return int64(st.Bavail) * unit, total
}

// statUnit is the unit of Stat_t.Blocks in bytes. It does not depend on the file system.
const statUnit = 512

func taken(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int64(st.Blocks) * statUnit
	}
	return info.Size()
}

// IsFull reports whether a write failed for lack of space.
func IsFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || errors.Is(err, unix.EFBIG)
}

// IsReadOnly reports whether the file system cannot be written to.
func IsReadOnly(err error) bool { return errors.Is(err, unix.EROFS) }

// OuterCauses are the errors of a system call that say nothing about the file:
// the same call may work elsewhere, or later.
func OuterCauses() []error {
	return []error{
		unix.ENOSPC, unix.EDQUOT, unix.EFBIG, unix.EROFS, unix.EACCES, unix.EPERM,
		unix.EMFILE, unix.ENFILE, unix.ENOMEM,
	}
}

// otherScratch lists folders for temporary files other than os.TempDir.
func otherScratch() []string {
	list := []string{"/dev/shm", "/var/tmp", "/run"}
	if own := os.Getenv("XDG_RUNTIME_DIR"); own != "" {
		list = append(list, own)
	}
	return list
}
