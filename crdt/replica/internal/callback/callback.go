// Package callback runs a user's function under a document's lock. It detects calls back into the document, which would
// deadlock (callback.go), and separates the user's panics from the document's (panic.go). Start at [Slot.Run].
//
// Both rest on stack traces, since the API passes no token to the function. Nothing else should use this technique.
package callback

import (
	"runtime"
	"strings"
	"sync/atomic"
)

// Slot holds the callback that runs under one lock, if any. Its zero value is empty.
type Slot struct{ current atomic.Pointer[call] }

// call is a callback while it runs.
type call struct {
	state any
	asked chan chan string // requests for the number of the callback's goroutine
	gone  chan struct{}    // closed when it has returned
}

// Run calls f and lends it state, a pointer to the data under the lock, which the caller holds. A panic or
// runtime.Goexit in f empties the slot too.
//
//go:noinline
func (s *Slot) Run(state any, f func() error) error {
	c := &call{state: state, asked: make(chan chan string), gone: make(chan struct{})}
	go c.identify()
	s.current.Store(c)
	defer func() {
		s.current.Store(nil)
		close(c.gone)
	}()
	return f()
}

// Lends reports whether a callback runs with this state, in any goroutine.
func (s *Slot) Lends(state any) bool {
	c := s.current.Load()
	return c != nil && c.state == state
}

// Inside reports whether the caller is part of the slot's callback, and so must not wait for the lock.
func (s *Slot) Inside() bool { return s.Borrow() != nil }

// Borrow returns the lent state if the caller is part of the slot's callback, or nil.
func (s *Slot) Borrow() any {
	c := s.current.Load()
	if c == nil || !insideAny() {
		return nil
	}
	who := make(chan string, 1)
	select {
	case c.asked <- who:
	case <-c.gone:
		return nil
	}
	if _, own, _ := strings.Cut(traceback(), "goroutine "); leadingNumber(own) != <-who {
		return nil
	}
	return c.state
}

// runName is the name of Run in a stack trace.
const runName = "internal/callback.(*Slot).Run"

// identify sends the number of the callback's goroutine on request. Only a traceback has that number. The callback's
// own would take longer than most edits, while that of a new goroutine is short and names its parent.
func (c *call) identify() {
	for {
		select {
		case <-c.gone:
			return
		case who := <-c.asked:
			_, parent, _ := strings.Cut(traceback(), " in goroutine ")
			who <- leadingNumber(parent)
		}
	}
}

// insideAny reports whether the caller is part of any callback.
func insideAny() bool {
	for _, pc := range callers() {
		if f := runtime.FuncForPC(pc - 1); f != nil && strings.HasSuffix(f.Name(), runName) {
			return true
		}
	}
	return false
}

// callers returns the program counters of the calling stack. Of a very deep stack it returns only the innermost 65,536
// or more.
func callers() []uintptr {
	pcs := make([]uintptr, 128)
	for {
		n := runtime.Callers(2, pcs)
		if n < len(pcs) || n >= 1<<16 {
			return pcs[:n]
		}
		pcs = make([]uintptr, 4*len(pcs))
	}
}

// traceback returns the start of the calling goroutine's stack trace. Its first line has the goroutine's number, and
// the trace of a short stack ends with that of its parent.
func traceback() string {
	b := make([]byte, 4<<10)
	return string(b[:runtime.Stack(b, false)])
}

// leadingNumber returns the digits at the start of a text.
func leadingNumber(text string) string {
	end := strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if end < 0 {
		return text
	}
	return text[:end]
}
