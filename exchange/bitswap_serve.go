package exchange

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/swap"
	"github.com/p2pnode/p2pnode/exchange/swarm"
	"github.com/p2pnode/p2pnode/exchange/wire"
)

// ordersMax is how many blocks a bitswap peer may want of swarms; swap takes those beyond.
const ordersMax = 1024

// order is what a bitswap peer wants of a DAG that is shared here: a want for a leaf is a Request, and
// a cancel says that it has the leaf, which boxo says of those that were sent to it as well.
type order struct {
	key     swarm.Key
	channel uint32
	leaves  map[int]swap.Entry // that were asked for, until they are sent or cancelled
	number  map[cid.Cid]int    // of these
}

// shared tells which leaves of which DAGs swarms can send.
type shared interface {
	leafIndex
	Shared(leaf cid.Cid) (key swarm.Key, number int, ok bool)
}

// ask puts wants for leaves into frames. rest is what concerns swap.
func (bp *bitswapPeer) ask(entries []swap.Entry, full bool, x shared) (rest []swap.Entry, frames []frame.Frame) {
	if full {
		frames = bp.keepOnly(entries)
	}
	for _, e := range entries {
		if e.Cancel {
			frames = append(frames, bp.cancel(e.Cid, x)...)
		}
		key, i, ok := x.Shared(e.Cid)
		if e.Cancel || e.Have || !ok || bp.wants >= ordersMax {
			rest = append(rest, e)
			continue
		}
		o := bp.orders[key]
		if o == nil {
			bp.last = bp.last%frame.ChannelMax + 1
			o = &order{key: key, channel: bp.last, leaves: make(map[int]swap.Entry), number: make(map[cid.Cid]int)}
			bp.orders[key] = o
			frames = append(frames, frame.Open{Channel: o.channel, Root: key.Root, Stops: key.Stops(), Leaves: len(x.Leaves(key))})
		}
		if _, twice := o.leaves[i]; !twice {
			bp.wants++
		}
		o.leaves[i], o.number[e.Cid] = e, i
		frames = append(frames, frame.Request{Channel: o.channel, Ranges: one(i)})
	}
	return rest, frames
}

// cancel puts one into frames.
func (bp *bitswapPeer) cancel(c cid.Cid, x leafIndex) (frames []frame.Frame) {
	for _, o := range bp.inOrder() {
		i, ok := x.Number(o.key, c)
		if ok {
			frames = append(frames, frame.Got{Channel: o.channel, Ranges: one(i)})
		}
		if i, ordered := o.number[c]; ordered { // be the DAG known or not
			bp.forget(o, i)
			frames = append(frames, frame.Cancel{Channel: o.channel, Ranges: one(i)})
		}
	}
	return frames
}

// keepOnly cancels all that is not among the entries.
func (bp *bitswapPeer) keepOnly(entries []swap.Entry) (frames []frame.Frame) {
	keep := make(map[cid.Cid]bool, len(entries))
	for _, e := range entries {
		keep[e.Cid] = !e.Cancel
	}
	for _, o := range bp.inOrder() {
		for _, i := range slices.Sorted(maps.Keys(o.leaves)) {
			if !keep[o.leaves[i].Cid] {
				bp.forget(o, i)
				frames = append(frames, frame.Cancel{Channel: o.channel, Ranges: one(i)})
			}
		}
	}
	return frames
}

func (bp *bitswapPeer) forget(o *order, i int) {
	if e, ordered := o.leaves[i]; ordered {
		delete(o.leaves, i)
		delete(o.number, e.Cid)
		bp.wants--
	}
}

// given notes that leaves were sent, or lost on the way: who sends them owes nothing any more,
// and not all say that they have got them.
func (bp *bitswapPeer) given(channel uint32, leaves []int) {
	for _, o := range bp.orders {
		for _, i := range leaves {
			if o.channel == channel {
				bp.forget(o, i)
			}
		}
	}
}

// ordered is all that the bitswap peer wants of swarms, in the order of channels and leaves.
func (bp *bitswapPeer) ordered() (entries []swap.Entry) {
	for _, o := range bp.inOrder() {
		for _, i := range slices.Sorted(maps.Keys(o.leaves)) {
			entries = append(entries, o.leaves[i])
		}
	}
	return entries
}

// inOrder lists the orders, those of the oldest channels first.
func (bp *bitswapPeer) inOrder() []*order {
	return slices.SortedFunc(maps.Values(bp.orders), func(a, b *order) int { return cmp.Compare(a.channel, b.channel) })
}

// refused takes back what swarms will not send: it concerns swap.
func (bp *bitswapPeer) refused(f frame.Frame) (entries []swap.Entry) {
	for _, o := range bp.inOrder() {
		switch f := f.(type) {
		case frame.End:
			if f.Channel == o.channel {
				for _, i := range slices.Sorted(maps.Keys(o.leaves)) {
					entries = append(entries, o.leaves[i])
					bp.forget(o, i)
				}
				delete(bp.orders, o.key)
			}
		case frame.Miss:
			if f.Channel != o.channel || f.Reason == frame.MissLate || f.Reason == frame.MissCancelled {
				continue
			}
			for _, r := range f.Ranges {
				for i := r.First; i < r.First+r.Count; i++ {
					if e, ordered := o.leaves[i]; ordered {
						entries = append(entries, e)
						bp.forget(o, i)
					}
				}
			}
		}
	}
	return entries
}

func one(i int) []frame.Range { return []frame.Range{{First: i, Count: 1}} }

// askedByBitswapPeer has the machine of the swarms serve what it can.
func (d *driver) askedByBitswapPeer(ctx context.Context, e swap.Received) swap.Received {
	bp := d.bitswapPeers[e.Peer]
	if bp == nil || !e.Full && len(e.Entries) == 0 {
		return e
	}
	rest, frames := bp.ask(e.Entries, e.Full, d.swarm)
	e.Entries = rest
	if len(frames) > 0 {
		d.stepSwarm(ctx, swarm.Frames{Peer: bp.id, Frames: frames})
	}
	return e
}

// serveBitswapPeer reads leaves and writes them to a bitswap peer.
func (x *Exchange) serveBitswapPeer(ctx context.Context, r *remote, bp *bitswapPeer, a swarm.Serve) {
	e := swarm.Served{Peer: a.Peer, Seq: a.Seq}
	var there []int
	m := &wire.Message{}
	out := x.outgoing()
	defer out.done()
	for i, c := range a.Cids {
		data, err := out.readFor(ctx, a.Peer, c)
		if err != nil {
			x.log.Debug("read leaf to serve", "cid", c, "err", err)
			e.Missing = append(e.Missing, a.Numbers[i])
			continue
		}
		there = append(there, a.Numbers[i])
		m.Payloads = append(m.Payloads, wire.Payload{Prefix: c.Prefix(), Data: data})
		e.Size += len(data)
	}
	x.gave(a.Peer, len(m.Payloads))
	if len(m.Payloads) > 0 {
		l, err := r.data.take(ctx)
		if err == nil {
			_, err = x.write(ctx, r.id, l, e.Size, func(s *stream) error { return s.messages.Write(m) })
			r.data.giveBack(l)
		}
		if err != nil {
			x.log.Debug("send leaves", "peer", a.Peer, "err", err)
			e.Failed = true
		}
	}
	x.post(ctx, given{bitswapPeer: bp, channel: a.Channel, leaves: there, event: e})
}
