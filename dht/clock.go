package dht

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// clockPeriod is how often the clock is looked at.
	clockPeriod = time.Minute
	// clockJumpMin is by how much the wall clock must have gone another way than the timers
	// have, in all, before what goes by them is begun anew.
	clockJumpMin = 5 * time.Minute
)

// A machine's timers stand still while it sleeps, and the network's time does not: records
// expire, and whoever was known has gone. And somebody may set the clock.

// jump is what happened to the clock.
type jump int

const (
	none    jump = iota
	ahead        // the machine has slept, or its clock was set
	setBack      // what was noted lies in the future
)

// jumpOf compares the time that has passed by the wall clock with that by the timers.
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

// watchClock has the network joined and the table refreshed when the machine has slept:
// connections may look alive for a while, and hold nobody.
func (d *DHT) watchClock(ctx context.Context, _ *core) {
	for began := time.Now(); awaitJump(ctx, began) != none; began = time.Now() {
		d.log.Debug("clock jump detected", "since", began.Round(0))
		d.rejoin()
		d.refreshSoon()
	}
}
