package outfile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// SyncData makes the data and the size of f durable.
func SyncData(f *os.File) error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
		return nil
	}
}
