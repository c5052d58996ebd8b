//go:build !linux

package outfile

import (
	"errors"
	"os"
)

func isSyncable(*os.File) bool { return false }

func syncFileSystem(*os.File) error { return errors.ErrUnsupported }

func writebackError(f *os.File) error { return f.Sync() }

func punch(*os.File, int64, int64) bool { return false }
