package exchange

import (
	"context"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// write is a reply to a swarm peer that is being written.
type write struct {
	channel   channelID // of the swarm peer
	stop      context.CancelFunc
	leaves    []int         // of a swarm.Serve
	cancelled []atomic.Bool // for each of them
}

// beginWrite runs serve outside the loop, with a context that ends if the peer closes its channel.
func (d *driver) beginWrite(ctx context.Context, seq uint64, w write, serve func(context.Context, *swarmPeer) swarm.Served) {
	m := d.swarmPeers[w.channel.peer]
	if m == nil {
		return
	}

	writing, stop := context.WithCancel(ctx)
	w.stop = stop
	d.writes[seq] = w
	d.async(ctx, func() any {
		defer stop()
		return serve(writing, m)
	})
}

func (d *driver) beginNodes(ctx context.Context, a swarm.ServeNodes) {
	w, leaves := write{channel: channelID{a.Peer, a.Channel}}, d.engine.Swarm.Leaves(a.Key)
	d.beginWrite(ctx, a.Seq, w, func(ctx context.Context, m *swarmPeer) swarm.Served { return d.x.serveNodes(ctx, m, a, leaves) })
}

func (d *driver) beginLeaves(ctx context.Context, a swarm.Serve) {
	w := write{channel: channelID{a.Peer, a.Channel}, leaves: a.Numbers, cancelled: make([]atomic.Bool, len(a.Numbers))}
	d.beginWrite(ctx, a.Seq, w, func(ctx context.Context, m *swarmPeer) swarm.Served { return d.x.serveLeaves(ctx, m, a, w.cancelled) })
}

func (d *driver) beginSlice(ctx context.Context, a swarm.ServeSlice) {
	w := write{channel: channelID{a.Peer, a.Slice.Channel}}
	d.beginWrite(ctx, a.Seq, w, func(ctx context.Context, m *swarmPeer) swarm.Served { return d.x.serveSlice(ctx, m, a) })
}

// stopWrites ends the replies on a closed channel, which would occupy a slow line for minutes.
func (d *driver) stopWrites(channel channelID) {
	for _, w := range d.writes {
		if w.channel == channel {
			w.stop()
		}
	}
}

// skipLeaves takes leaves that a peer has cancelled out of the replies under way. On a slow line, a reply of small
// leaves lasts half a minute.
func (d *driver) skipLeaves(channel channelID, list []frame.Range) {
	for _, w := range d.writes {
		if w.channel != channel {
			continue
		}
		for k, leaf := range w.leaves {
			if frame.InRanges(list, leaf) {
				w.cancelled[k].Store(true)
			}
		}
	}
}
