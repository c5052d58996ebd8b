// Package backoff spaces the attempts of a retry.
package backoff

import (
	"context"
	"iter"
	"time"
)

// Delay returns first, doubled n times, but at most limit. No n overflows it.
func Delay(first, limit time.Duration, n int) time.Duration {
	n = max(n, 0)
	if first > limit>>n {
		return limit
	}
	return first << n
}

// Delays yields first, twice that, and so on up to limit, without end.
func Delays(first, limit time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		for d := min(first, limit); yield(d); d = Delay(d, limit, 1) {
		}
	}
}

// Sleep waits for d or the end of ctx, and reports whether ctx has lasted.
func Sleep(ctx context.Context, d time.Duration) bool {
	return SleepUnless(ctx.Done(), d) && ctx.Err() == nil
}

// SleepUnless reports whether d has passed before done was closed.
func SleepUnless(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
		return false
	}
}
