package netpath

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// answerTrips is how many round trips an answer may take: its own, and three until a lost packet is sent again.
	answerTrips = 4
	// busyTimeMax is how long an answer may wait behind other data. At 64 kbit/s that is about 1 MiB.
	busyTimeMax = 2 * time.Minute
	// usualRTT is the longest round trip for which the times of lookups are chosen, and stretchMax how much they can grow.
	usualRTT   = 500 * time.Millisecond
	stretchMax = 6
	// nearPeersMax is how many peers a home has. With more, the network itself is on the LAN.
	nearPeersMax = 4
)

// Timeout returns how long the path may be silent, if the peer itself may take base to answer.
func (e Estimate) Timeout(base time.Duration) time.Duration { return base + answerTrips*e.RTT }

// WithTimeout is context.WithTimeout for an answer of a connected peer. The context ends once nothing has moved on the
// path for a whole [Estimate.Timeout], and at the latest busyTimeMax after base. Its Deadline is that latest time.
// Pass errors through [Err].
func WithTimeout(ctx context.Context, h host.Host, p peer.ID, base time.Duration) (context.Context, context.CancelFunc) {
	before, since := Of(h, p), time.Now()
	return WithExtension(ctx, before.Timeout(base), base+busyTimeMax, func() time.Duration {
		now := Of(h, p)
		if now.MovedSince(before) {
			before, since = now, time.Now()
		}
		return now.Timeout(base) - time.Since(since)
	})
}

// Stretch adapts a time that is spent on many peers, as by a lookup, to this host's own line. It returns d unless even
// the quickest peer beyond the LAN is further away than usualRTT, so a few slow peers cannot stretch it.
func Stretch(h host.Host, d time.Duration) time.Duration {
	var least time.Duration
	near := 0
	for _, c := range h.Network().Conns() {
		switch rtt := OfConn(h, c).RTT; {
		case rtt > usualRTT:
			least = leastKnown(least, rtt)
		case rtt >= nearRTT, near == nearPeersMax:
			return d
		default:
			near++
		}
	}
	factor := min(max(1, least.Seconds()/usualRTT.Seconds()), stretchMax)
	return time.Duration(factor * float64(d))
}

// blockTimeMax is about the time of the largest block at 16 kbit/s.
const blockTimeMax = 20 * time.Minute

// WithProgress is context.WithTimeout for the download of a block. The timeout starts again if received has grown during it.
func WithProgress(ctx context.Context, timeout time.Duration, received func() int64) (context.Context, context.CancelFunc) {
	var most int64
	return WithExtension(ctx, timeout, blockTimeMax, func() time.Duration {
		now := received()
		if now <= most {
			return 0
		}
		most = now
		return timeout
	})
}

// WithExtension returns a context that times out after first, unless more then grants further time, and so on up to
// most in all. The calls of more do not overlap.
func WithExtension(ctx context.Context, first, most time.Duration, more func() time.Duration) (context.Context, context.CancelFunc) {
	ctx, release := context.WithTimeout(ctx, most)
	inner, expire := context.WithCancelCause(ctx)
	timer := time.AfterFunc(first, func() {
		defer expire(context.DeadlineExceeded)
		for left := more(); left > 0; left = more() {
			select {
			case <-time.After(left):
			case <-inner.Done():
				return
			}
		}
	})
	return inner, func() { timer.Stop(); release() }
}

// Err returns the error of a call that ran under a context of this package. Such a context times out by cancellation,
// so Err replaces context.Canceled with context.DeadlineExceeded where that was the cause.
func Err(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		step := strings.TrimSuffix(err.Error(), context.Canceled.Error())
		step = strings.TrimSuffix(step, "operation was canceled") // package net's words for it
		return fmt.Errorf("%s%w", step, context.DeadlineExceeded)
	}
	return err
}
