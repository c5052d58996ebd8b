package lock

import (
	"context"
	"errors"
	"io"
	"testing"
)

func TestWaiterGivesUp(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	m := New()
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
