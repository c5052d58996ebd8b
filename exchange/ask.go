package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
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
	version := x.speaks(p, protocols)
	if version == "" {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, ErrNotHeard)
	}
	presence := version == wire.Protocol120 // older versions send the block or nothing
	q := &inquiry{p, swap.Entry{Cid: c, Have: presence, SendDontHave: presence, Priority: 1}}
	defer x.post(context.WithoutCancel(ctx), q.close)
	if has, err = call(ctx, x, q.open); err != nil {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, err)
	}
	return has, nil
}

// inquiry is a call of Ask.
type inquiry struct {
	peer  peer.ID
	entry swap.Entry
}

func (q *inquiry) open(ctx context.Context, d *driver, answer chan<- bool) {
	d.inquiries[q] = answer
	d.refresh(ctx, q.peer) // the peer may have connected a moment ago
	d.stepSwap(ctx, swap.Tell{Peer: q.peer, Entries: []swap.Entry{q.entry}})
}

func (q *inquiry) close(ctx context.Context, d *driver) {
	if d.inquiries[q] != nil {
		delete(d.inquiries, q)
		d.stepSwap(ctx, swap.Tell{Peer: q.peer, Entries: []swap.Entry{{Cid: q.entry.Cid, Cancel: true}}})
	}
}

// answerInquiries closes the inquiries that a message answers.
func (d *driver) answerInquiries(ctx context.Context, e swap.Received) {
	for q, answer := range d.inquiries {
		if q.peer != e.Peer {
			continue
		}
		c := q.entry.Cid
		has := slices.Contains(e.Haves, c) || slices.ContainsFunc(e.Blocks, func(b block.Block) bool { return b.Cid() == c })
		if has || slices.Contains(e.DontHaves, c) {
			answer <- has
			d.later(func() { q.close(ctx, d) })
		}
	}
}
