//go:build !linux

package outfile

import (
	"errors"
	"os"
)

// groupSize returns how many open files may wait for a Group.
func groupSize() int { return fsyncsMax }

// syncableDevice is never ok: this system cannot wait for the sync of one file system.
func syncableDevice(*os.File) (device uint64, ok bool) { return 0, false }

func syncFileSystem(*os.File) error { return errors.ErrUnsupported }

func writebackError(f *os.File) error { return f.Sync() }

func punch(*os.File, int64, int64) bool { return false }
