package exchange

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/swap"
	"github.com/p2pnode/p2pnode/exchange/wire"
)

// remote is a peer that can be talked to. Wants and answers have a stream of
// their own, so that they never wait behind blocks.
type remote struct {
	id      peer.ID
	control *outStream
	data    *streamPool
	valued  bool // by the connection manager; touched by the loop only
}

func newRemote(p peer.ID) *remote {
	return &remote{id: p, control: newOutStream(protocols), data: newStreamPool(protocols)}
}

// close ends the streams. Writes under way fail.
func (r *remote) close() {
	r.control.close()
	r.data.close()
}

// send writes wants and presences.
func (d *driver) send(ctx context.Context, a swap.Send) {
	x := d.x
	r := x.remotes[a.Peer]
	if r == nil {
		return
	}
	if g := d.bitswapPeers[a.Peer]; g != nil {
		a.Entries = g.keep(a.Entries, a.Full, d.swarm)
	}
	if a.Full {
		a.Entries = append(a.Entries, x.asks.of(a.Peer)...)
	}
	x.kinds.ask(a.Entries)
	m := &wire.Message{Full: a.Full, Entries: make([]wire.Entry, len(a.Entries))}
	size := 0
	for i := range a.Entries {
		m.Entries[i] = wire.Entry(a.Entries[i])
		size += m.Entries[i].Size()
	}
	for _, c := range a.Haves {
		m.Presences = append(m.Presences, wire.Presence{Cid: c, Have: true})
	}
	for _, c := range a.DontHaves {
		m.Presences = append(m.Presences, wire.Presence{Cid: c})
	}
	size += len(m.Presences) * block.CIDSizeMax
	x.gave(a.Peer, len(a.Haves))
	x.spawn(func() {
		broken, err := x.write(ctx, a.Peer, r.control, size, func(s *stream) error { return s.messages.Write(m) })
		if err != nil {
			x.log.Debug("send wants", "peer", a.Peer, "err", err)
		}
		x.post(ctx, swap.Sent{Peer: a.Peer, Failed: err != nil, Broken: broken})
	})
}

// look asks the store which blocks it has.
func (x *Exchange) look(ctx context.Context, a swap.Look) {
	e := swap.Looked{Peer: a.Peer, Blocks: make([]swap.Sized, len(a.Cids))}
	for i, c := range a.Cids {
		size, err := x.o.Store.Size(ctx, c)
		if err != nil {
			size = -1
		}
		e.Blocks[i] = swap.Sized{Cid: c, Size: size}
	}
	x.post(ctx, e)
}

// serve reads blocks and writes them to a peer.
func (x *Exchange) serve(ctx context.Context, r *remote, a swap.Serve) {
	e := swap.Served{Peer: a.Peer, Seq: a.Seq}
	m := &wire.Message{Pending: a.Pending}
	out := x.outgoing()
	defer out.done()
	for _, c := range a.Cids {
		data, err := out.readFor(ctx, a.Peer, c)
		if err != nil {
			x.log.Debug("read block to serve", "cid", c, "err", err)
			e.Missing = append(e.Missing, c)
			continue
		}
		m.Payloads = append(m.Payloads, wire.Payload{Prefix: c.Prefix(), Data: data})
		e.Size += len(data)
	}
	x.gave(a.Peer, len(m.Payloads))
	if len(m.Payloads) > 0 {
		if err := x.writeBlocks(ctx, r.id, r.data, e.Size, func(s *stream) error { return s.messages.Write(m) }); err != nil {
			x.log.Debug("send blocks", "peer", a.Peer, "err", err)
			e.Failed = true
		}
	}
	x.post(ctx, e)
}

// confirm cancels the last block of a message, as boxo cancels all. Bitswap has no other way to
// tell the sender that its uplink is free for the next peer.
func (d *driver) confirm(ctx context.Context, e swap.Received) {
	if n := len(e.Blocks); n > 0 {
		d.step(ctx, swap.Tell{Peer: e.Peer, Entries: []swap.Entry{{Cid: e.Blocks[n-1].Cid(), Cancel: true}}})
	}
}
