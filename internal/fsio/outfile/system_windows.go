package outfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// idsOf finds none: the folder decides a file's owner.
func idsOf(fs.FileInfo) (uid, gid int) { return anyID, anyID }

// Sync makes a file durable.
func Sync(f *os.File) error { return f.Sync() }

func fsync(f *os.File) error  { return f.Sync() }
func folderError(error) error { return nil }

// SyncFolder does nothing: Windows offers no way to sync a folder, and NTFS journals
// renames itself.
func SyncFolder(*os.File) error { return nil }

// Umask is 0: permissions are inherited from the folder.
func Umask() fs.FileMode { return 0 }

// Unsupported reports whether err, from setting a mode or time or from making a link, means that the
// file system lacks the feature. Links also need a privilege that most users lack.
func Unsupported(err error) bool {
	const invalidFunction = syscall.Errno(1) // ERROR_INVALID_FUNCTION, from FAT
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, invalidFunction) || errors.Is(err, syscall.ERROR_PRIVILEGE_NOT_HELD)
}

// groupSize returns how many open files may wait for a Group.
func groupSize() int { return fsyncsMax }

// deviceOf is never ok: this system cannot wait for the sync of one file system.
func deviceOf(*os.File) (uint64, bool) { return 0, false }

// SetSparse allows or forbids holes in f, if its volume has them. Without holes, NTFS writes zeros up to a late block.
// A finished file must not be sparse, since Windows refuses to mount such a disk image.
func SetSparse(f *os.File, on bool) {
	var n uint32
	_ = windows.DeviceIoControl(windows.Handle(f.Fd()), windows.FSCTL_SET_SPARSE, (*byte)(unsafe.Pointer(&on)), 1, nil, 0, &n, nil)
}
