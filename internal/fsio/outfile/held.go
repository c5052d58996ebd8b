package outfile

import (
	"os"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// heldMax is the longest wait for a file that another program has open on Windows. Scanners and indexers let go within
// it, and a player does not.
const heldMax = 5 * time.Second

// Retry repeats op for some seconds while it fails with errno.InUse.
func Retry(op func() error) error {
	return retry(op, func(err error) bool { return errno.Is(err, errno.InUse) })
}

func retry(op func() error, mayPass func(error) bool) error {
	for began := time.Now(); ; time.Sleep(time.Millisecond + time.Since(began)/8) {
		if err := op(); !mayPass(err) || time.Since(began) > heldMax {
			return err
		}
	}
}

// Remove is os.Remove, which waits like Retry.
func Remove(path string) error { return Retry(func() error { return os.Remove(path) }) }

// RemoveAll is os.RemoveAll, which waits like Retry.
func RemoveAll(path string) error {
	return retry(func() error { return os.RemoveAll(path) }, mayBeHeld)
}

// Rename is os.Rename, which waits like Retry. It never replaces a version that was saved during the wait.
func Rename(from, to string) error { return replace(to, func() error { return os.Rename(from, to) }) }
