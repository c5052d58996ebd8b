//go:build !linux

package outfile

import (
	"errors"
	"os"
)

// groupSize returns how many open files may wait for a Group.
func groupSize() int { return fsyncsMax }

// deviceOf is never ok: this system cannot wait for the sync of one file system.
func deviceOf(*os.File) (uint64, bool) { return 0, false }

func isSyncable(*os.File) bool { return false }

func syncFileSystem(*os.File) error { return errors.ErrUnsupported }

func writebackError(f *os.File) error { return f.Sync() }

func punch(*os.File, int64, int64) bool { return false }
