//go:build !windows

package env

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// pasteContinues reports whether a terminal has more input within pastePause, and reads none of it.
func pasteContinues(tty *os.File) bool {
	fd := int(tty.Fd())
	if readable(fd, pastePause) {
		return true
	}
	state, err := term.MakeRaw(fd) // only raw mode shows a last line that still waits for its Enter
	if err != nil {
		return false
	}
	defer term.Restore(fd, state)
	return readable(fd, 0)
}

// readable uses select, because poll does not work on the terminals of macOS.
func readable(fd int, wait time.Duration) bool {
	for end := time.Now().Add(wait); ; {
		var set unix.FdSet
		set.Set(fd)
		left := unix.NsecToTimeval(max(0, time.Until(end).Nanoseconds()))
		if n, err := unix.Select(fd+1, &set, nil, nil, &left); err != unix.EINTR {
			return n > 0
		}
	}
}
