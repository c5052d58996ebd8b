//go:build !windows

package outfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// keepOwner gives f the owner of old. Only root can do that for others; for everybody
// else the file is their own, as it would be without this.
func keepOwner(f *os.File, old fs.FileInfo) {
	if st, ok := old.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
		_ = f.Chown(int(st.Uid), int(st.Gid))
	}
}

// SyncFolder makes a rename in a folder durable, where the file system has a way to. g may be nil.
func SyncFolder(root *os.Root, g *Group) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	err = g.Sync(dir)
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, dir.Close())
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

func crossesMounts(err error) bool { return errors.Is(err, syscall.EXDEV) }
