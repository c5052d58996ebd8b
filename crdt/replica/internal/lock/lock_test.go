package lock

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

func TestWaiterGivesUp(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var m Mutex
	if err := m.Take(ended); err != nil || m.TryLock() {
		t.Fatalf("a free lock was not taken: %v", err)
	}
	if err := m.Take(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("after the context: %v", err)
	}
	if err := m.TakeUntil(t.Context(), ended.Done(), io.ErrClosedPipe); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("after closing: %v", err)
	}
	if m.Unlock(); !m.TryLock() {
		t.Error("a waiter that gave up holds the lock")
	}
}

func TestWaitersKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var order []int
		m.Lock()
		for i := range 4 {
			go func() { m.Lock(); order = append(order, i); m.Unlock() }()
			synctest.Wait()
		}
		m.Unlock()
		synctest.Wait()
		if !slices.Equal(order, []int{0, 1, 2, 3}) {
			t.Errorf("the order is %v", order)
		}
	})
}

// Each waiter's context ends at about the moment at which it gets the lock.
func TestLateWaiterPassesTheLockOn(t *testing.T) {
	var m Mutex
	for range 2000 {
		if !m.TryLock() {
			t.Fatal("a waiter that gave up holds the lock")
		}
		ctx, cancel := context.WithCancel(t.Context())
		passed := m.takeOrQueue()
		var waiters sync.WaitGroup
		waiters.Go(func() { m.giveUp(passed) })
		waiters.Go(func() {
			if m.Take(ctx) == nil {
				m.Unlock()
			}
		})
		cancel()
		m.Unlock()
		waiters.Wait()
	}
}
