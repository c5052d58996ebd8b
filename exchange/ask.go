package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
)

// ErrNotHeard means that a peer is not connected or does not speak bitswap.
var ErrNotHeard = errors.New("the peer is not connected or does not speak bitswap")

// Ask asks a connected peer whether it has a block, without fetching it, and waits until ctx
// ends. It fails if only restricted sessions fetch the block, and none permits the peer.
func (x *Exchange) Ask(ctx context.Context, p peer.ID, c cid.Cid) (has bool, err error) {
	if !x.mayName(p, c) {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, errNotPermitted)
	}
	if x.connected(p) {
		// A connection exists a round trip before the host knows the peer's protocols.
		if err := x.negotiate(ctx, p); err != nil {
			return false, fmt.Errorf("ask %s for %s: %w: %w", p, c, ErrNotHeard, err)
		}
	}
	if x.speaks(p, protocols) == "" {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, ErrNotHeard)
	}
	q := &inquiry{Peer: p, Cid: c}
	defer x.post(context.WithoutCancel(ctx), q.close)
	if has, err = call(ctx, x, q.open); err != nil {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, err)
	}
	return has, nil
}

// inquiry is a call of Ask.
type inquiry bitswap.Ask

func (q *inquiry) open(ctx context.Context, d *driver, answer chan<- bool) {
	d.inquiries[q] = answer
	d.refresh(ctx, q.Peer) // the peer may have connected a moment ago
	d.step(ctx, bitswap.Ask(*q))
}

func (q *inquiry) close(ctx context.Context, d *driver) {
	if _, isOpen := d.inquiries[q]; isOpen {
		delete(d.inquiries, q)
		d.step(ctx, bitswap.EndAsk(*q))
	}
}

// answerInquiries passes an answer to the calls that wait for it.
func (d *driver) answerInquiries(a bitswap.Answer) {
	for q, answer := range d.inquiries {
		if answer != nil && q.Peer == a.Peer && q.Cid == a.Cid {
			answer <- a.Has
			d.inquiries[q] = nil
		}
	}
}
