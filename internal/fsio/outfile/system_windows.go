package outfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// idsOf finds none: the folder decides a file's owner.
func idsOf(fs.FileInfo) (uid, gid int) { return anyID, anyID }

// SyncFolder does nothing: Windows offers no way to sync a folder, and NTFS journals
// renames itself.
func SyncFolder(*os.File) error { return nil }

// Umask is nothing: permissions are inherited from the folder.
func Umask() fs.FileMode { return 0 }

// Unsupported reports whether err, from setting a mode or time or from making a link, means that the
// file system lacks the feature. Links also need a privilege that most users lack.
func Unsupported(err error) bool {
	const invalidFunction = syscall.Errno(1) // ERROR_INVALID_FUNCTION, from FAT
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, invalidFunction) || errors.Is(err, syscall.ERROR_PRIVILEGE_NOT_HELD)
}
