package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

const (
	// offersMax is how many offers are remembered, and offersPerPeerMax how many of one peer. The oldest are evicted.
	offersMax        = 256
	offersPerPeerMax = 16
)

// ErrNoSwarm means that a peer is not connected or does not speak the swarm protocol.
var ErrNoSwarm = errors.New("no connected peer that speaks the swarm protocol")

// Offered is a DAG that a peer has offered. An offer transfers no blocks: fetch the DAG to
// accept it.
type Offered struct {
	From peer.ID
	Root cid.Cid
	Size int64 // total bytes, as claimed by the peer; 0 if unknown
}

// offers holds the offers received, oldest first. The zero value is empty.
type offers struct {
	mu    sync.Mutex // guards the following fields
	list  []numbered
	last  uint64
	fresh chan struct{} // closed at the next offer; nil if no reader waits
}

// numbered is an offer with its sequence number.
type numbered struct {
	Offered
	n uint64
}

// add records an offer. A repeated one becomes the newest.
func (o *offers) add(f Offered) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = slices.DeleteFunc(o.list, func(x numbered) bool { return x.From == f.From && x.Root.Equals(f.Root) })
	own, oldest := 0, 0
	for i, x := range slices.Backward(o.list) {
		if x.From == f.From {
			own, oldest = own+1, i
		}
	}
	switch {
	case own >= offersPerPeerMax:
		o.list = slices.Delete(o.list, oldest, oldest+1)
	case len(o.list) >= offersMax:
		o.list = o.list[1:]
	}
	o.last++
	o.list = append(o.list, numbered{f, o.last})
	if o.fresh != nil {
		close(o.fresh)
		o.fresh = nil
	}
}

// after lists the offers after the nth, and returns a channel that is closed at the next one.
func (o *offers) after(n uint64) ([]numbered, <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.fresh == nil {
		o.fresh = make(chan struct{})
	}
	i, _ := slices.BinarySearchFunc(o.list, n+1, func(x numbered, n uint64) int { return cmp.Compare(x.n, n) })
	return slices.Clone(o.list[i:]), o.fresh
}

// Offer advertises a DAG to a peer, which decides whether to fetch it. size is its total in
// bytes, or 0 if unknown. Offer fails if the peer may not be served the root, or restricted
// sessions hide it from the peer.
func (x *Exchange) Offer(ctx context.Context, to peer.ID, root cid.Cid, size int64) error {
	if err := block.Check(root); err != nil {
		return fmt.Errorf("offer %s to %s: %w", root, to, err)
	}
	if !x.mayServe(to, root) || !x.mayName(to, root) {
		return fmt.Errorf("offer %s to %s: %w", root, to, errNotPermitted)
	}
	sendErr, err := call(ctx, x, func(ctx context.Context, d *driver, sent chan<- error) {
		if m := d.swarmPeers[to]; m != nil {
			x.spawn(func() { sent <- x.writeControl(ctx, m, frame.Offer{Root: root, Size: max(size, 0)}) })
		} else {
			sent <- ErrNoSwarm
		}
	})
	if err := cmp.Or(err, sendErr); err != nil {
		return fmt.Errorf("offer %s to %s: %w", root, to, err)
	}
	return nil
}

// Offers yields past offers, oldest first, then new ones until ctx ends. Old offers, and those
// of a peer that makes many, may have been dropped.
func (x *Exchange) Offers(ctx context.Context) iter.Seq[Offered] {
	return func(yield func(Offered) bool) {
		seen := uint64(0)
		for {
			list, more := x.offers.after(seen)
			for _, o := range list {
				seen = o.n
				if !yield(o.Offered) {
					return
				}
			}
			if !notify.Wait(ctx, more) {
				return
			}
		}
	}
}

// Offered returns the peers' offers, oldest first.
func (x *Exchange) Offered() (list []Offered) {
	all, _ := x.offers.after(0)
	for _, o := range all {
		list = append(list, o.Offered)
	}
	return list
}
