package outdir

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Exchange swaps two files at once. The error is errors.ErrUnsupported where the system cannot.
func Exchange(a, b Place) error { return renameWith(a, b, unix.RENAME_EXCHANGE) }

func renameExclusive(from, to Place) error { return renameWith(from, to, unix.RENAME_NOREPLACE) }

func renameWith(from, to Place, flag uint) error {
	err := unix.Renameat2(from.fd(), from.Name, to.fd(), to.Name, flag)
	if err == unix.EINVAL || err == unix.EPERM { // from the volume; from a sandbox
		return errors.ErrUnsupported
	}
	return renameError(to, err)
}
