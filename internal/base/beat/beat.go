// Package beat lines up periodic checks. Waking an idle process costs more than most checks do, so they share a wakeup.
//
// Invariant: a wait lasts at most its period, however the clock is set meanwhile.
package beat

import (
	"context"
	"time"
)

// Next fires at the clock's next multiple of period.
func Next(period time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(period).Add(period).Sub(now))
}

// Wait waits for Next, and reports whether ctx has lasted.
func Wait(ctx context.Context, period time.Duration) bool {
	select {
	case <-Next(period):
		return true
	case <-ctx.Done():
		return false
	}
}
