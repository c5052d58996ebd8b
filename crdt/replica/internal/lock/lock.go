// Package lock provides a mutex for sections that last across I/O. Unlike those of a sync.Mutex, its waiters can give
// up when a context ends. It allocates only for a waiter, since a replica has several for each of its documents.
package lock

import (
	"context"
	"slices"
	"sync"
)

// Mutex is a lock that can be waited for until a context ends. Waiters get it in their order. The zero value is unlocked.
type Mutex struct {
	mu      sync.Mutex // guards the following
	isHeld  bool
	waiters []chan struct{} // closing one passes the lock on; empty unless isHeld
}

// Take locks m, unless ctx ends first. A free lock is taken even then.
func (m *Mutex) Take(ctx context.Context) error { return m.TakeUntil(ctx, nil, nil) }

// TakeUntil is like Take, but also gives up with errClosed when the channel closed is closed.
func (m *Mutex) TakeUntil(ctx context.Context, closed <-chan struct{}, errClosed error) error {
	passed := m.takeOrQueue()
	if passed == nil {
		return nil
	}
	select {
	case <-passed:
		return nil
	case <-ctx.Done():
		m.giveUp(passed)
		return ctx.Err()
	case <-closed:
		m.giveUp(passed)
		return errClosed
	}
}

// takeOrQueue takes a free lock and returns nil, or else adds a waiter.
func (m *Mutex) takeOrQueue() (passed chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isHeld {
		passed = make(chan struct{})
		m.waiters = append(m.waiters, passed)
	}
	m.isHeld = true
	return passed
}

// giveUp removes a waiter. One that has just got the lock releases it.
func (m *Mutex) giveUp(passed chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(m.waiters, passed); i >= 0 {
		m.waiters = slices.Delete(m.waiters, i, i+1)
	} else {
		m.release()
	}
}

// TryLock takes the lock if it is free.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasFree := !m.isHeld
	m.isHeld = true
	return wasFree
}

// Lock waits without a limit. It suits a lock that is held briefly.
func (m *Mutex) Lock() {
	if passed := m.takeOrQueue(); passed != nil {
		<-passed
	}
}

// Unlock releases the lock.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.release()
}

// release passes the lock to the first waiter, or frees it. mu is held.
func (m *Mutex) release() {
	switch {
	case !m.isHeld:
		panic("lock: unlock of a free Mutex")
	case len(m.waiters) == 0:
		m.isHeld, m.waiters = false, nil
	default:
		close(m.waiters[0])
		m.waiters = m.waiters[1:]
	}
}
