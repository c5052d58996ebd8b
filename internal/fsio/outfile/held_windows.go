package outfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// mayBeHeld includes the errors for an open target of a rename, and for a folder with an open file in it.
func mayBeHeld(err error) bool {
	return errno.Is(err, errno.InUse) || errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_DIR_NOT_EMPTY)
}

// replace repeats a rename to path. As on Unix, a read-only file is no obstacle.
func replace(path string, rename func() error) error {
	inUse := &fs.PathError{Op: "replace", Path: path, Err: windows.ERROR_SHARING_VIOLATION}
	old, _ := os.Lstat(path)
	readOnly := old != nil && old.Mode().IsRegular() && old.Mode()&0o200 == 0 && os.Chmod(path, 0o666) == nil

	// While another program holds the file, repeat the rename, but give up if that program saves a new version.
	err := rename()
	if mayBeHeld(err) {
		err = retry(func() error {
			if now, err := os.Lstat(path); err == nil && (old == nil || now.Size() != old.Size() || !now.ModTime().Equal(old.ModTime())) {
				return inUse
			}
			return rename()
		}, func(err error) bool { return err != inUse && mayBeHeld(err) })
	}

	if err != nil && readOnly {
		_ = os.Chmod(path, old.Mode()) // the rename's error matters more
	}
	if mayBeHeld(err) && isOpen(path) {
		return inUse
	}
	return err
}

func isOpen(path string) bool {
	name, _ := windows.UTF16PtrFromString(path)
	h, err := windows.CreateFile(name, windows.GENERIC_READ, 0, nil, windows.OPEN_EXISTING, 0, 0)
	if err == nil {
		windows.CloseHandle(h)
	}
	return errno.Is(err, errno.InUse)
}
