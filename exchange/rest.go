package exchange

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// heldLeavesMax bounds the frames that wait for the end of a rest, by the measure of leavesOf. It admits 64 Opens.
const heldLeavesMax = 64 * openLeaves

// A rest is the pause after a swarm peer's control stream has broken, in which the peer does not become a swarm peer again.
//
// Frames may still arrive on a stream that the peer resets as soon as it sees the end of ours. A new swarmPeer would take
// that stream for its own, and be restarted at its end. Its own frames would do the same to the peer, for ever. So
// frames wait, and count only if their stream outlasts the rest.
type rest struct {
	stream network.Stream // the peer's latest control stream, or nil
	frames []frame.Frame  // of that stream
	leaves int            // their size, by leavesOf
}

// beginRest lets a peer rest for rejoinDelay.
func (d *driver) beginRest(ctx context.Context, p peer.ID) {
	r := new(rest)
	d.resting[p] = r
	d.postSoon(ctx, func(ctx context.Context, d *driver) {
		if d.resting[p] == r {
			d.endRest(ctx, p)
		}
	})
}

// hold keeps a control frame that came on s. A rest that cannot hold more ends early, since no frame may be lost.
func (d *driver) hold(ctx context.Context, p peer.ID, s network.Stream, f frame.Frame) {
	r := d.resting[p]
	if old := r.stream; old != nil && old != s {
		d.x.spawn(func() { old.Reset() })
		*r = rest{}
	}

	r.stream = s
	r.frames = append(r.frames, f)
	r.leaves += leavesOf(f)
	if r.leaves > heldLeavesMax {
		d.endRest(ctx, p)
	}
}

// endRest makes a resting peer a swarm peer again, and handles the frames that have waited.
func (d *driver) endRest(ctx context.Context, p peer.ID) {
	r := d.resting[p]
	if r == nil {
		return
	}
	delete(d.resting, p)

	d.refresh(ctx, p)
	for _, f := range r.frames {
		d.receiveControl(ctx, p, r.stream, f)
	}
}
