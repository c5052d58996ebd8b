package dht

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// clockPeriod is how often the clock is checked.
	clockPeriod = time.Minute
	// clockJumpMin is how far the wall clock must drift from the monotonic clock, in total, before the node rejoins.
	clockJumpMin = 5 * time.Minute
)

// Timers stand still while a machine sleeps, but meanwhile known peers leave. The wall clock can
// also be set. Both show as a difference between the wall clock and the monotonic clock.

// awaitJump reports whether the clock has jumped since began, and returns false when ctx ends.
func awaitJump(ctx context.Context, began time.Time) bool {
	for range notify.Each(ctx, time.Tick(clockPeriod)) {
		now := time.Now()
		drift := now.Round(0).Sub(began.Round(0)) - now.Sub(began)
		if drift.Abs() >= clockJumpMin {
			return true
		}
	}
	return false
}

// watchClock rejoins the network and refreshes the routing table after the machine has slept, because dead
// connections may look alive for a while.
func (d *DHT) watchClock(ctx context.Context, _ *core) {
	for began := time.Now(); awaitJump(ctx, began); began = time.Now() {
		d.log.Debug("clock jump detected", "since", began.Round(0))
		d.rejoin()
		d.refreshSoon()
	}
}
