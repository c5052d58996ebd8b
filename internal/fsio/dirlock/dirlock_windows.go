package dirlock

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// lock holds the file LOCK open without sharing it, since Windows cannot lock a folder. Closing removes the file. A
// shared lock must create none, so it only tests for an exclusive one.
func lock(dir string, mode Mode) (io.Closer, error) {
	path := filepath.Join(dir, "LOCK")
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}

	if mode == Shared {
		f, err := os.Open(path)
		if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
			return nil, ErrHeld
		}
		if err == nil {
			_ = f.Close() // it was only opened
		}
		return io.NopCloser(nil), nil
	}

	const attributes = windows.FILE_ATTRIBUTE_TEMPORARY | windows.FILE_FLAG_DELETE_ON_CLOSE
	handle, err := windows.CreateFile(name, windows.GENERIC_WRITE, 0, nil, windows.OPEN_ALWAYS, attributes, 0)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return nil, ErrHeld
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}
