package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/det"
)

// SetSkew sets how far the peer's clock is ahead from now on; the clock of a running peer jumps. It affects time.Now in
// the goroutines of its node, and in functions that Each and Do call. Deadlines, timers and durations are unaffected,
// as on a machine whose clock is set. Without the patched runtime it returns det.ErrPlain.
//
// Callbacks of time.AfterFunc and the values that tickers send still have the true time.
func (p *Peer) SetSkew(by time.Duration) error {
	if err := det.Skew(p.number, by); err != nil {
		return fmt.Errorf("set the clock of %s: %w", p, err)
	}
	return nil
}

// Do calls f as the peer: with its clock, and with its name in stack traces.
func (p *Peer) Do(ctx context.Context, f func(context.Context)) { labelled(ctx, p, f) }
