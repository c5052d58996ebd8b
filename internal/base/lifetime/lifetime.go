// Package lifetime lets an object be closed while its methods run: it admits calls, cancels
// them on Close, and waits for them.
//
// It starts no goroutine and releases no resource; the owner does that after Close.
//
// Invariant: once Close has returned, no call is admitted, and the context of every call has
// been cancelled. Close never waits for a callback that runs under Call.Aside.
package lifetime

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrZero is the error of a nil Lifetime, whose owner did not come from its constructor.
var ErrZero = errors.New("use of a zero value: call its constructor")

// Lifetime is the time until an object is closed. The zero value is open; nil admits nothing.
type Lifetime struct {
	busy sync.WaitGroup // calls that Close waits for; grows only under mu, while open

	mu     sync.Mutex // guards the following fields
	calls  map[*Call]struct{}
	closed error // nil while open
}

// Call is one running method. It is used by the goroutine that runs the method.
type Call struct {
	life   *Lifetime
	cancel context.CancelCauseFunc
	busy   bool // Close waits for it
}

// Admit begins a call, which must be ended with End. The returned context is cancelled by
// Close and by End. The error is the one that Close was given.
func (l *Lifetime) Admit(ctx context.Context) (context.Context, *Call, error) {
	if l == nil {
		return nil, nil, ErrZero
	}
	ctx, cancel := context.WithCancelCause(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed != nil {
		cancel(l.closed)
		return nil, nil, l.closed
	}
	if l.calls == nil {
		l.calls = make(map[*Call]struct{})
	}
	c := &Call{life: l, cancel: cancel, busy: true}
	l.calls[c] = struct{}{}
	l.busy.Add(1)
	return ctx, c, nil
}

// Bind returns a context that Close cancels, for work that Close does not wait for. After
// Close the context is cancelled from the start. The cancel function must be called.
func (l *Lifetime) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	bound, c, err := l.Admit(ctx)
	if err != nil {
		ctx, cancel := context.WithCancelCause(ctx)
		cancel(err)
		return ctx, func() {}
	}
	c.leave()
	return bound, c.forget
}

// Err returns nil while calls are admitted, and the reason otherwise.
func (l *Lifetime) Err() error {
	if l == nil {
		return ErrZero
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// Explain makes the error of a call that Close cut short match the error given to Close. The
// original stays as text only: a caller must not take it for its own cancellation.
func (l *Lifetime) Explain(err error) error {
	if err == nil {
		return nil
	}
	if closed := l.Err(); closed != nil && !errors.Is(err, closed) {
		return fmt.Errorf("%v: %w", err, closed)
	}
	return err
}

// Close refuses new calls with cause, cancels running calls and waits for them. Only the
// first cause counts.
func (l *Lifetime) Close(cause error) {
	l.mu.Lock()
	if l.closed == nil {
		l.closed = cause
		for c := range l.calls {
			c.cancel(cause)
		}
		l.calls = nil
	}
	l.mu.Unlock()
	l.busy.Wait()
}

// End ends the call. If err is not nil, *err is passed through Explain.
func (c *Call) End(err *error) {
	if err != nil {
		*err = c.life.Explain(*err)
	}
	c.forget()
	c.leave()
}

// Aside runs code of the caller, such as a callback or a loop body, which may block or call
// Close. If Close has begun when f returns, it has not waited: the call's context is cancelled,
// and the call must return without using what Close releases.
func (c *Call) Aside(f func()) {
	c.leave()
	f()
	c.life.mu.Lock()
	defer c.life.mu.Unlock()
	if c.life.closed == nil {
		c.busy = true
		c.life.busy.Add(1)
	}
}

func (c *Call) leave() {
	if c.busy {
		c.busy = false
		c.life.busy.Done()
	}
}

func (c *Call) forget() {
	c.cancel(nil)
	c.life.mu.Lock()
	defer c.life.mu.Unlock()
	delete(c.life.calls, c)
}
