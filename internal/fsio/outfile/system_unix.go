//go:build !windows

package outfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

func idsOf(info fs.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

// SyncFolder makes a rename in a folder durable, where the file system has a way to.
func SyncFolder(dir *os.File) error {
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// Umask is what this process takes from the permissions of everything that it makes.
func Umask() fs.FileMode {
	mask := syscall.Umask(0o077) // it can only be read by changing it
	syscall.Umask(mask)
	return fs.FileMode(mask) & fs.ModePerm
}

// Unsupported reports whether err, from setting a mode or time or from making a link, means that the
// file system lacks the feature. FAT and exFAT answer EPERM.
func Unsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM)
}
