package extract

import (
	"errors"

	"golang.org/x/sys/unix"
)

func exchange(a, b place) error            { return renameWith(a, b, unix.RENAME_EXCHANGE) }
func renameExclusive(from, to place) error { return renameWith(from, to, unix.RENAME_NOREPLACE) }

func renameWith(from, to place, flag uint) error {
	err := unix.Renameat2(from.fd(), from.name, to.fd(), to.name, flag)
	if err == unix.EINVAL || err == unix.EPERM { // from the volume; from a sandbox
		return errors.ErrUnsupported
	}
	return renameError(to, err)
}
