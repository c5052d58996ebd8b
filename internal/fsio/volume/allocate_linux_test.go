package volume

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestAnInterruptedCallIsRepeated(t *testing.T) {
	results := []error{unix.EINTR, unix.EINTR, unix.ENOSPC, nil}
	err := uninterrupted(func() (err error) {
		err, results = results[0], results[1:]
		return err
	})
	if err != unix.ENOSPC {
		t.Errorf("got %v", err)
	}
}
