// Package retry repeats requests after random pauses, so that refused members do not all return at once.
package retry

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// The pause before a busy peer is asked again doubles from pauseMin to PauseMax. Most requests take milliseconds, so a
// slot is usually free soon.
const (
	pauseMin = 20 * time.Millisecond
	PauseMax = 2 * time.Second
)

// Pause returns the pause after a refusal that follows n others.
func Pause(n int) time.Duration { return Jitter(backoff.Delay(pauseMin, PauseMax, n)) }

// Do calls f again while its error is transient, until limit has passed or ctx ends.
func Do(ctx context.Context, limit time.Duration, transient func(error) bool, f func() error) error {
	end := time.Now().Add(limit)
	err := f()
	for n := 0; transient(err) && time.Now().Before(end); n++ {
		if !backoff.SleepUnless(ctx.Done(), Pause(n)) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
		next := f()
		if next != nil && ctx.Err() != nil {
			return fmt.Errorf("%w: %w", err, ctx.Err()) // next is only the interruption
		}
		err = next
	}
	return err
}

// Jitter returns a random duration between 0.5 and 1.5 times d.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }
