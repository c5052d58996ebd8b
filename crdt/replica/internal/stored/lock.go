package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// ErrInUpdate means that the function passed to Update tried to edit the same document, wait for it or read its history.
var ErrInUpdate = errors.New("called inside an Update of the same document: call it before or after the Update")

// takeTurn takes the document's turn, the lock that is held to change the document or to read its data on disk. It
// gives the log one writer at a time. After an error the turn is not held, and nothing has changed.
func (d *Doc) takeTurn(ctx context.Context) error {
	if err := d.set.Alive(); err != nil {
		return err
	}
	if d.editor.Inside() {
		return ErrInUpdate
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.turn.TakeUntil(ctx, d.set.closed, store.ErrClosed); err != nil {
		return err
	}
	err := d.Alive()
	if err != nil {
		d.turn.Unlock()
	}
	return err
}

// lock loads the state if necessary, and returns it for exclusive use until release is called. Inside an Update
// function it returns the state that the Update has locked already.
func (d *Doc) lock(ctx context.Context) (s *State, release func(), err error) {
	if err := d.set.Alive(); err != nil {
		return nil, nil, err
	}
	d.used.Store(d.set.clock.Add(1))

	// The state may be dropped again before mu is taken, hence the loop.
	for {
		// Inside an Update function this goroutine holds mu already, and would wait for itself.
		if !d.mu.TryLock() {
			if s, ok := d.editor.Borrow().(*State); ok {
				return s, func() {}, nil
			}
			if err := d.mu.TakeUntil(ctx, d.set.closed, store.ErrClosed); err != nil {
				return nil, nil, fmt.Errorf("wait for document %s: %w", d.id, err)
			}
		}
		if err := d.set.Alive(); err != nil {
			d.mu.Unlock()
			return nil, nil, err
		}
		if d.state != nil {
			return d.state, d.mu.Unlock, nil
		}

		// Loading needs the turn, which must be taken before mu.
		d.mu.Unlock()
		if err := d.turn.TakeUntil(ctx, d.set.closed, store.ErrClosed); err != nil {
			return nil, nil, fmt.Errorf("load document %s: %w", d.id, err)
		}
		_, err := d.load(ctx)
		d.turn.Unlock()
		if err != nil {
			return nil, nil, err
		}
	}
}

// Use calls f with exclusive access to the state. If f panics, the state is rebuilt from the commits on disk, and f is
// called once more.
func (d *Doc) Use(ctx context.Context, f func(*State) error) error {
	crashed, err := d.useOnce(ctx, firstTry, f)
	if crashed {
		_, err = d.useOnce(ctx, secondTry, f)
	}
	return err
}

func (d *Doc) useOnce(ctx context.Context, n attempt, f func(*State) error) (crashed bool, err error) {
	s, release, err := d.lock(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	return d.guard(ctx, s, n, func() error { return f(s) })
}

// useInTurn is use for a caller that holds the turn, and so sees no half-written change.
func (d *Doc) useInTurn(ctx context.Context, f func(*State) error) error {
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

// Query is use for a function that returns a value and cannot fail.
func Query[T any](ctx context.Context, d *Doc, f func(*State) T) (v T, err error) {
	err = d.Use(ctx, func(s *State) error { v = f(s); return nil })
	return v, err
}

// Alive returns ErrClosed once the replica is closed, and ErrUnknown once the document is forgotten.
func (d *Doc) Alive() error {
	err := d.set.Alive()
	if err == nil && d.Forgotten() {
		return store.ErrUnknown
	}
	return err
}

// WhileOpen runs f with a context that Close cancels.
func (d *Doc) WhileOpen(ctx context.Context, f func(context.Context) error) (err error) {
	if err := d.Alive(); err != nil {
		return err
	}
	if d.editor.Inside() {
		return ErrInUpdate
	}
	return d.set.AdmitCall(ctx, f)
}

// InUpdate reports whether the caller is part of an Update function of this document.
func (d *Doc) InUpdate() bool { return d.editor.Inside() }

// Read calls f with the document loaded and locked, and with the tip of its log on disk. After a panic f runs again.
func (d *Doc) Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error {
	return d.Use(ctx, func(s *State) error { f(s.Core, s.Tip); return nil })
}
