// Package lock provides a mutex for sections that last across I/O. Unlike those of a sync.Mutex, its waiters can give
// up when a context ends, since it is a channel with one slot.
package lock

import "context"

// Mutex is a lock that can be waited for until a context ends.
type Mutex chan struct{}

// New returns an unlocked Mutex.
func New() Mutex { return make(Mutex, 1) }

// Take locks m, unless ctx ends first. A free lock is taken even then.
func (m Mutex) Take(ctx context.Context) error { return m.TakeUntil(ctx, nil, nil) }

// TakeUntil is like Take, but also gives up with errClosed when the channel closed is closed.
func (m Mutex) TakeUntil(ctx context.Context, closed <-chan struct{}, errClosed error) error {
	if m.TryLock() {
		return nil
	}
	select {
	case m <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-closed:
		return errClosed
	}
}

// TryLock takes the lock if it is free.
func (m Mutex) TryLock() bool {
	select {
	case m <- struct{}{}:
		return true
	default:
		return false
	}
}

// Lock waits without a limit. It suits a lock that is held briefly.
func (m Mutex) Lock() { m <- struct{}{} }

// Unlock releases the lock.
func (m Mutex) Unlock() { <-m }
