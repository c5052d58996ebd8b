package topicsync

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The pause between attempts to redeem a held ticket doubles from redeemPauseMin to redeemPauseMax. An issuer that
// joins the topic is asked at once.
const (
	redeemPauseMin = 2 * time.Second
	redeemPauseMax = 10 * time.Minute
)

// RedeemSoon schedules an attempt to redeem the held ticket.
func (d *Doc) RedeemSoon() { notify.Send(d.redeems) }

// SetIssuer records the issuer of the held ticket, which is asked at once when it joins the topic.
func (d *Doc) SetIssuer(p peer.ID) { d.issuer.Store(p) }

// redeemLoop presents the held ticket, whenever there is one, until its issuer has answered.
func (d *Doc) redeemLoop(ctx context.Context) {
	for pause := redeemPauseMin; ; {
		var again <-chan time.Time
		if err := d.local.RedeemHeld(ctx); err != nil {
			d.o.Logger.Debug("redeem ticket of document", "doc", d.id, "err", err)
			again = time.After(retry.Jitter(pause))
		}
		select {
		case <-ctx.Done():
			return
		case <-d.redeems:
			pause = redeemPauseMin
		case <-again:
			pause = backoff.Delay(pause, redeemPauseMax, 1)
		}
	}
}
