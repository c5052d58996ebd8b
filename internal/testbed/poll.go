package testbed

import (
	"context"
	"testing"
	"time"
)

const (
	// pauseMin is the first pause between two looks at a condition.
	pauseMin = 5 * time.Millisecond
	// pauseDivisor lets the pauses grow with the wait. So a long wait costs little, and ends at most 5 % late.
	pauseDivisor = 20
)

// Poll waits for a condition that no event announces, and reports whether it has held by the end of ctx.
func Poll(ctx context.Context, holds func() bool) bool {
	began := time.Now()
	for !holds() {
		select {
		case <-time.After(max(pauseMin, time.Since(began)/pauseDivisor)):
		case <-ctx.Done():
			return holds()
		}
	}
	return true
}

// Await is Poll with a time limit, after which it ends the test.
func Await(t testing.TB, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit) // the test's context has ended in a cleanup
	defer cancel()
	if !Poll(ctx, holds) {
		t.Fatalf("waited %v in vain: %s", limit, what)
	}
}

// Retry is Await for a step that says why it has failed.
func Retry(t testing.TB, limit time.Duration, what string, step func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var err error
	succeeds := func() bool {
		err = step()
		return err == nil
	}
	if !Poll(ctx, succeeds) {
		t.Fatalf("waited %v in vain: %s: %v", limit, what, err)
	}
}
