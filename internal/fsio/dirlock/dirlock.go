// Package dirlock locks a folder itself, by whatever link or mount point it is reached.
//
// It takes the lock that badger takes on a database's folder, so releases that keep their state in badger notice it
// too. The system releases a lock when its process ends.
package dirlock

import (
	"errors"
	"io"
)

// ErrHeld means that the folder is locked already, by this process or another.
var ErrHeld = errors.New("the folder is locked")

// A Mode says whom a lock keeps out.
type Mode int

// The modes.
const (
	Exclusive Mode = iota // keeps out all others
	Shared                // keeps out an exclusive lock, and changes no file
)

// Lock locks a folder without waiting, until the result is closed. Where the file system has no locks, it locks nothing.
func Lock(dir string, mode Mode) (io.Closer, error) { return lock(dir, mode) }
