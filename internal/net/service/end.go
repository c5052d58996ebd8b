package service

import (
	"sync"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// endState records that a listener or connection has ended, and the first cause of that.
type endState struct {
	ended chan struct{}

	mu  sync.Mutex // guards err until ended is closed
	err error
}

func newEndState() *endState { return &endState{ended: make(chan struct{})} }

// end reports whether this call was the first.
func (e *endState) end(cause error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return false
	}
	e.err = cause
	close(e.ended)
	return true
}

// cause returns nil before the end.
func (e *endState) cause() error {
	if !notify.Closed(e.ended) {
		return nil
	}
	return e.err
}

// unlessEnded calls f and holds the end off meanwhile, or returns the cause.
func (e *endState) unlessEnded(f func() error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return e.err
	}
	return f()
}
