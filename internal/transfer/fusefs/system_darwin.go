package fusefs

import (
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// errStale is the answer of a mount whose process has died.
const errStale = unix.ENXIO

// checkFUSE says what is missing for a mount.
func checkFUSE() error {
	if _, err := os.Stat("/Library/Filesystems/macfuse.fs"); err != nil {
		return fmt.Errorf("%w: install macFUSE", ErrNoFUSE)
	}
	return nil
}

// detach unmounts a folder, even if programs still use it.
func detach(dir string) error { return unix.Unmount(dir, unix.MNT_FORCE) }

// isToldToStop goes by the kernel's interrupt, since the caller's signals cannot be read.
func isToldToStop(request context.Context) bool { return request.Err() != nil }
