package dht

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// clockPeriod is how often the clock is checked.
	clockPeriod = time.Minute
	// clockJumpMin is how far the wall clock must drift from the monotonic clock, in total, before timers are restarted.
	clockJumpMin = 5 * time.Minute
)

// Timers stand still while a machine sleeps, but meanwhile records expire and known peers leave. The wall clock can
// also be set. Both show as a difference between the wall clock and the monotonic clock.

// jump is the direction in which the wall clock has jumped.
type jump int

const (
	none    jump = iota
	ahead        // the machine has slept, or its clock was set
	setBack      // stored timestamps now lie in the future
)

// jumpOf compares the time elapsed on the wall clock with the time elapsed on the monotonic clock.
func jumpOf(wall, timers time.Duration) jump {
	switch {
	case wall-timers >= clockJumpMin:
		return ahead
	case timers-wall >= clockJumpMin:
		return setBack
	default:
		return none
	}
}

// awaitJump returns when the clock has jumped since began, or ctx has ended.
func awaitJump(ctx context.Context, began time.Time) jump {
	for range notify.Each(ctx, time.Tick(clockPeriod)) {
		now := time.Now()
		if j := jumpOf(now.Round(0).Sub(began.Round(0)), now.Sub(began)); j != none {
			return j
		}
	}
	return none
}

// watchClock rejoins the network and refreshes the routing table after the machine has slept, because dead
// connections may look alive for a while.
func (d *DHT) watchClock(ctx context.Context, _ *core) {
	for began := time.Now(); awaitJump(ctx, began) != none; began = time.Now() {
		d.log.Debug("clock jump detected", "since", began.Round(0))
		d.rejoin()
		d.refreshSoon()
	}
}
