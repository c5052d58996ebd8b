package volume

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Probe fails with ErrFull if a quota keeps this user from taking size bytes where dir
// is, whatever the file system says is free: it takes them, and gives them back.
//
// Much more must be free, since what is given back can be used again only when the
// file system has noted that. It returns nil where this cannot be tried cheaply.
func Probe(dir string, size int64) error {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC {
		return nil // it would take memory
	}
	f, err := os.CreateTemp(dir, "probe-*")
	if err == nil {
		os.Remove(f.Name())
		err = unix.Fallocate(int(f.Fd()), 0, 0, size)
		f.Close()
	}
	if errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("%w: disk quota does not allow %d bytes in %s: %w", ErrFull, size, dir, err)
	}
	return nil // what else is wrong, those who write find out
}
