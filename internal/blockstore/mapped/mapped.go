// Package mapped keeps the failure of a memory-mapped file from ending the process.
//
// A page that the disk cannot read, or has no space for, is a signal to the thread that touches it. [Guard] turns that
// into an error on the caller's goroutine. For the goroutines of a library, [Allocate] takes the space beforehand.
package mapped

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// Errors of Guard.
var (
	ErrFault = errors.New("a mapped file cannot be read or written")
	ErrPanic = errors.New("database failed")
)

// Guard calls f. It returns ErrFault if f touches a bad page, and ErrPanic if f panics otherwise. A panic with an
// error keeps that error.
func Guard(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch p := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			err = ErrFault
		case error:
			err = fmt.Errorf("%w: %w", ErrPanic, p)
		default:
			err = fmt.Errorf("%w: %v", ErrPanic, p)
		}
	}()
	return f()
}
