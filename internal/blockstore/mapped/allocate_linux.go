package mapped

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Allocate takes disk space for the first size bytes of a file, and creates it if necessary. The file's length and
// content stay as they are. It does nothing more on a file system that cannot allocate.
func Allocate(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for {
		err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size)
		switch {
		case err == nil, errors.Is(err, errors.ErrUnsupported):
			return nil
		case !errors.Is(err, unix.EINTR):
			return &os.PathError{Op: "fallocate", Path: path, Err: err}
		}
	}
}
