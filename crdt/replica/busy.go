package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/wire"
)

// The pause before a busy peer is asked again doubles from the first to the second. Most requests
// take milliseconds, so a slot is usually free soon.
const (
	busyPauseMin = 20 * time.Millisecond
	busyPauseMax = 2 * time.Second
)

// isBusy reports whether err is a refusal for lack of capacity, by the peer or by the resource
// manager of either side. The request had no effect, and may succeed later.
func isBusy(err error) bool {
	var answer *StatusError
	var reset *network.StreamError
	switch {
	case errors.As(err, &answer):
		return answer.Status == wire.Busy
	case errors.As(err, &reset):
		return reset.ErrorCode == network.StreamResourceLimitExceeded || reset.ErrorCode == network.StreamRateLimited
	}
	return errors.Is(err, network.ErrResourceLimitExceeded)
}

// busyPause returns the pause after a refusal that follows n others.
func busyPause(n int) time.Duration { return jitter(min(busyPauseMin<<min(n, 16), busyPauseMax)) }

// retry calls f again while its error is transient, until limit has passed or ctx ends.
func retry(ctx context.Context, limit time.Duration, transient func(error) bool, f func() error) error {
	end := time.Now().Add(limit)
	err := f()
	for n := 0; transient(err) && time.Now().Before(end); n++ {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		case <-time.After(busyPause(n)):
		}
		next := f()
		if next != nil && ctx.Err() != nil {
			return fmt.Errorf("%w: %w", err, ctx.Err()) // next is only the interruption
		}
		err = next
	}
	return err
}

// withSlot calls f as one of the pullsMax requests that may be under way. A peer answers no more
// than that for one requester.
func (r *Replica) withSlot(ctx context.Context, f func() error) error {
	select {
	case r.pulls <- struct{}{}:
		defer func() { <-r.pulls }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
