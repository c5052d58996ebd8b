package service

import (
	"sync"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// An ending happens once, for a cause.
type ending struct {
	ended chan struct{}

	mu  sync.Mutex // guards err until ended is closed
	err error
}

func newEnding() *ending { return &ending{ended: make(chan struct{})} }

// end reports whether this call has made it happen.
func (e *ending) end(cause error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return false
	}
	e.err = cause
	close(e.ended)
	return true
}

// cause returns nil until it has happened.
func (e *ending) cause() error {
	if !notify.Closed(e.ended) {
		return nil
	}
	return e.err
}

// unlessEnded calls f while it cannot happen, or returns the cause.
func (e *ending) unlessEnded(f func() error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return e.err
	}
	return f()
}
