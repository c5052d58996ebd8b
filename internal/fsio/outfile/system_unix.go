//go:build !windows

package outfile

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/base/openfiles"
)

func idsOf(info fs.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

// Sync makes a file durable. On macOS f.Sync is F_FULLFSYNC, and a volume that refuses it gets a plain fsync.
func Sync(f *os.File) error {
	if runtime.GOOS == "darwin" {
		return fallBack(f, f.Sync())
	}
	return f.Sync()
}

// fallBack calls fsync if err says that the volume lacks F_FULLFSYNC. It never does after a failed write, which a
// second sync could report as a success.
func fallBack(f *os.File, err error) error {
	if errors.Is(err, syscall.ENOTTY) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return fsync(f)
	}
	return err
}

// fsync hands a file to the drive. On macOS it may then stay in the drive's cache.
func fsync(f *os.File) error {
	for {
		if err := unix.Fsync(int(f.Fd())); err == nil {
			return nil
		} else if err != unix.EINTR {
			return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}

// SyncFolder makes a rename in a folder durable, where the file system has a way to.
func SyncFolder(dir *os.File) error { return folderError(Sync(dir)) }

func folderError(err error) error {
	if !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// Umask returns the permission bits that this process clears in new files.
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

// groupSize returns how many open files may wait for a Group. More make a round cheaper for each.
func groupSize() int {
	const enough = 2048
	return max(fsyncsMax/2, min(openfiles.Unsynced(), enough))
}

// deviceOf returns the device of f.
func deviceOf(f *os.File) (device uint64, ok bool) {
	var file unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &file)
	return uint64(file.Dev), err == nil
}

// IsExposed reports whether the mode of a file or folder gives access to other users.
func IsExposed(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&0o077 != 0
}

// Restrict is for Windows: here a private mode suffices.
func Restrict(string) {}

// SetSparse is for Windows: here every file may have holes.
func SetSparse(*os.File, bool) {}

func mayBeHeld(error) bool                        { return false }
func replace(_ string, rename func() error) error { return rename() }
