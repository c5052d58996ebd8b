package volume

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Probe fails with ErrFull if a quota keeps this user from allocating size bytes on the file system of dir, even
// though that reports enough free space. It allocates the bytes and frees them again.
//
// Much more than size must be free, since freed space can be reused only after the file system has recorded
// that. Probe returns nil where it cannot try this cheaply.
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
	return nil // any other fault shows in the next write
}
