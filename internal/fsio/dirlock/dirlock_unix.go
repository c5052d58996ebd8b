//go:build !windows

package dirlock

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

func lock(dir string, mode Mode) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	how := unix.LOCK_EX
	if mode == Shared {
		how = unix.LOCK_SH
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		_ = f.Close() // it was only read
		return nil, ErrHeld
	}
	return held{f}, nil
}

type held struct{ dir *os.File }

// Close unlocks first, because a child process that is being started shares the descriptor for a moment.
func (h held) Close() error {
	_ = unix.Flock(int(h.dir.Fd()), unix.LOCK_UN) // closing unlocks too
	return h.dir.Close()
}
