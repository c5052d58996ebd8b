package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// ErrInUpdate means that the function passed to Update tried to edit the same document, wait
// for it or read its history. View, Get and similar reads work there, and do not show the
// function's edits.
var ErrInUpdate = errors.New("called inside an Update of the same document: call it before or after the Update")

// takeTurn takes the document's turn, the lock that is held to change the document or to read its data on disk. It
// gives the log one writer at a time. After an error the turn is not held, and nothing has changed.
func (d *Doc) takeTurn(ctx context.Context) error {
	if err := d.replica.alive(); err != nil {
		return err
	}
	if d.editor.Inside() {
		return ErrInUpdate
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.turn.TakeUntil(ctx, d.replica.closed, ErrClosed); err != nil {
		return err
	}
	err := d.alive()
	if err != nil {
		d.turn.Unlock()
	}
	return err
}

// lock loads the state if necessary, and returns it for exclusive use until release is called. Inside an Update
// function it returns the state that the Update has locked already.
func (d *Doc) lock(ctx context.Context) (s *state, release func(), err error) {
	if err := d.replica.alive(); err != nil {
		return nil, nil, err
	}
	d.used.Store(d.replica.clock.Add(1))

	// The state may be dropped again before mu is taken, hence the loop.
	for {
		// Inside an Update function this goroutine holds mu already, and would wait for itself.
		if !d.mu.TryLock() {
			if s, ok := d.editor.Borrow().(*state); ok {
				return s, func() {}, nil
			}
			if err := d.mu.TakeUntil(ctx, d.replica.closed, ErrClosed); err != nil {
				return nil, nil, fmt.Errorf("wait for document %s: %w", d.id, err)
			}
		}
		if err := d.replica.alive(); err != nil {
			d.mu.Unlock()
			return nil, nil, err
		}
		if d.state != nil {
			return d.state, d.mu.Unlock, nil
		}

		// Loading needs the turn, which must be taken before mu.
		d.mu.Unlock()
		if err := d.turn.TakeUntil(ctx, d.replica.closed, ErrClosed); err != nil {
			return nil, nil, fmt.Errorf("load document %s: %w", d.id, err)
		}
		_, err := d.load(ctx)
		d.turn.Unlock()
		if err != nil {
			return nil, nil, err
		}
	}
}

// use calls f with exclusive access to the state. If f panics, the state is rebuilt from the commits on disk, and f is
// called once more.
func (d *Doc) use(ctx context.Context, f func(*state) error) error {
	crashed, err := d.useOnce(ctx, firstTry, f)
	if crashed {
		_, err = d.useOnce(ctx, secondTry, f)
	}
	return err
}

func (d *Doc) useOnce(ctx context.Context, n attempt, f func(*state) error) (crashed bool, err error) {
	s, release, err := d.lock(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	return d.guard(ctx, s, n, func() error { return f(s) })
}

// useInTurn is use for a caller that holds the turn, and so sees no half-written change.
func (d *Doc) useInTurn(ctx context.Context, f func(*state) error) error {
	once := func(n attempt) (crashed bool, err error) {
		s, err := d.loadAndLock(ctx)
		if err != nil {
			return false, err
		}
		defer d.mu.Unlock()
		return d.guard(ctx, s, n, func() error { return f(s) })
	}
	crashed, err := once(firstTry)
	if crashed {
		_, err = once(secondTry)
	}
	return err
}

// query is use for a function that returns a value and cannot fail.
func query[T any](ctx context.Context, d *Doc, f func(*state) T) (v T, err error) {
	err = d.use(ctx, func(s *state) error { v = f(s); return nil })
	return v, err
}

// alive returns ErrClosed once the replica is closed. It also stops the use of a zero Replica, and
// of a zero Doc, whose replica is nil.
func (r *Replica) alive() error {
	if r == nil || r.calls == nil {
		return lifetime.ErrZero
	}
	if notify.Closed(r.closed) {
		return ErrClosed
	}
	return nil
}

// alive returns ErrClosed once the replica is closed, and ErrUnknown once the document is forgotten.
func (d *Doc) alive() error {
	err := d.replica.alive()
	if err == nil && d.forgotten() {
		return ErrUnknown
	}
	return err
}

// whileOpen runs f with a context that Close cancels.
func (d *Doc) whileOpen(ctx context.Context, f func(context.Context) error) (err error) {
	if err := d.alive(); err != nil {
		return err
	}
	if d.editor.Inside() {
		return ErrInUpdate
	}
	return d.replica.admitCall(ctx, f)
}

// admitCall runs f as a call that Close cancels and waits for.
func (r *Replica) admitCall(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, call, err := r.calls.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	return f(ctx)
}
