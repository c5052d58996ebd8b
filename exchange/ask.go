package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange/swap"
)

// ErrNotHeard means a peer that is not connected, or speaks no bitswap.
var ErrNotHeard = errors.New("the peer is not connected, or exchanges no blocks")

// Ask asks a connected peer whether it has a block. It waits for the answer until ctx ends; the block
// is not fetched.
func (x *Exchange) Ask(ctx context.Context, p peer.ID, c cid.Cid) (has bool, err error) {
	caps, up := x.reach(p)
	if !up && !x.isBanned(p) && x.host.Network().Connectedness(p) == network.Connected {
		// A connection is there a round trip before the host knows what the peer speaks.
		if err := x.agree(ctx, p); err != nil {
			return false, fmt.Errorf("ask %s for %s: %w: %w", p, c, ErrNotHeard, err)
		}
		caps, up = x.reach(p)
	}
	if !up {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, ErrNotHeard)
	}
	q := inquiry{p, c, caps.BlocksOnly}
	answer := x.asks.open(q)
	defer x.asks.close(q, answer)
	x.post(ctx, refresh{p}) // it may have come a moment ago
	if err := x.post(ctx, swap.Tell{Peer: p, Entries: []swap.Entry{q.entry()}}); err != nil {
		return false, fmt.Errorf("ask %s for %s: %w", p, c, err)
	}
	defer x.post(context.WithoutCancel(ctx), swap.Tell{Peer: p, Entries: []swap.Entry{{Cid: c, Cancel: true}}})
	select {
	case has = <-answer:
		return has, nil
	case <-x.stopped:
		err = ErrStopped
	case <-ctx.Done():
		err = ctx.Err()
	}
	return false, fmt.Errorf("ask %s for %s: %w", p, c, err)
}

// inquiry is what a peer is asked.
type inquiry struct {
	peer       peer.ID
	cid        cid.Cid
	blocksOnly bool // it speaks an old bitswap, and sends the block or nothing
}

func (q inquiry) entry() swap.Entry {
	return swap.Entry{Cid: q.cid, Have: !q.blocksOnly, SendDontHave: !q.blocksOnly, Priority: 1}
}

// inquiries are those that wait for an answer, of this side's choice.
type inquiries struct {
	mu   sync.Mutex // guards asks
	asks map[inquiry][]chan bool
}

// of are the entries of a peer's wantlist that inquiries need.
func (a *inquiries) of(p peer.ID) (list []swap.Entry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for q := range a.asks {
		if q.peer == p {
			list = append(list, q.entry())
		}
	}
	return list
}

func (a *inquiries) open(q inquiry) chan bool {
	answer := make(chan bool, 1)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.asks == nil {
		a.asks = make(map[inquiry][]chan bool)
	}
	a.asks[q] = append(a.asks[q], answer)
	return answer
}

func (a *inquiries) close(q inquiry, answer chan bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asks[q] = slices.DeleteFunc(a.asks[q], func(o chan bool) bool { return o == answer })
	if len(a.asks[q]) == 0 {
		delete(a.asks, q)
	}
}

// hear finds answers in what a peer says.
func (a *inquiries) hear(e swap.Received) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.asks) == 0 {
		return
	}
	tell := func(c cid.Cid, has bool) {
		for _, old := range []bool{false, true} {
			for _, answer := range a.asks[inquiry{e.Peer, c, old}] {
				select {
				case answer <- has:
				default: // it has one
				}
			}
		}
	}
	for _, b := range e.Blocks {
		tell(b.Cid(), true)
	}
	for _, c := range e.Haves {
		tell(c, true)
	}
	for _, c := range e.DontHaves {
		tell(c, false)
	}
}
