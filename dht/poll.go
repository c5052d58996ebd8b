package dht

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// pollPauseMin is a small part of a dial's time.
	pollPauseMin = 50 * time.Millisecond
	// pollPauseMax keeps a node idle whose table stays empty for good, as in the LAN DHT or among temporary nodes.
	pollPauseMax = 500 * time.Millisecond
	// pollDivisor lets the pauses grow with the wait, which therefore ends at most 5 % late.
	pollDivisor = 20
)

// poll calls done until it returns true. If ctx ends first, poll returns its error.
func poll(ctx context.Context, done func() bool) error {
	began := time.Now()
	for !done() {
		pause := min(max(time.Since(began)/pollDivisor, pollPauseMin), pollPauseMax)
		if !backoff.Sleep(ctx, pause) {
			break
		}
	}
	return ctx.Err()
}
