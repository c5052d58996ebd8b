package exchange

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// Copier reads blocks for serving. It may skip hashing, the main cost of sending a block,
// because the receiver verifies it.
type Copier interface {
	// Copy appends a block's bytes to dst. If they are missing or may be corrupt, ok is false, dst
	// is unchanged, and the exchange falls back to the Store.
	Copy(dst []byte, c cid.Cid) (_ []byte, ok bool)
}

// A SendObserver is called before a block of size bytes, or a slice of one, is written to a peer. The function
// it returns, unless nil, is called when the write has ended. Neither may block.
// The inner nodes that the swarm protocol sends ahead of a DAG's leaves are not observed.
type SendObserver func(to peer.ID, c cid.Cid, size int) (ended func())

func (x *Exchange) observeSend(p peer.ID, c cid.Cid, size int) (ended func()) {
	if x.o.OnSend == nil {
		return nil
	}
	return x.o.OnSend(p, c, size)
}

// outgoing holds the blocks of one reply. Their bytes never leave the reply, so the next one reuses the memory.
type outgoing struct {
	x      *Exchange
	copied []byte
	size   int      // bytes of the blocks
	ended  []func() // from Options.OnSend
}

func (x *Exchange) outgoing() *outgoing {
	if o, ok := x.idle.Get().(*outgoing); ok {
		return o
	}
	return &outgoing{x: x}
}

// read adds a block that is about to be written to p, and returns its bytes. They are valid until done.
func (o *outgoing) read(ctx context.Context, p peer.ID, c cid.Cid) (data []byte, ok bool) {
	if !o.x.mayServe(p, c) { // the permission may have ended since the engine checked it
		return nil, false
	}
	data, ok = o.load(ctx, c)
	if !ok {
		return nil, false
	}
	if ended := o.x.observeSend(p, c, len(data)); ended != nil {
		o.ended = append(o.ended, ended)
	}
	o.size += len(data)
	return data, true
}

// load returns the bytes of a block. They are valid until done.
func (o *outgoing) load(ctx context.Context, c cid.Cid) (data []byte, ok bool) {
	x := o.x
	if x.o.Copier != nil {
		if all, copied := x.o.Copier.Copy(o.copied, c); copied {
			data, ok = slices.Clip(all[len(o.copied):]), true
			o.copied = all
		}
	}
	if !ok {
		b, err := x.o.Store.Get(ctx, c)
		if err != nil {
			x.log.Debug("read block to serve", "cid", c, "err", err)
			return nil, false
		}
		data = b.RawData()
	}
	return data, true
}

// done ends the reply, once it is written.
func (o *outgoing) done() {
	for _, ended := range o.ended {
		ended()
	}
	*o = outgoing{x: o.x, copied: o.copied[:0]}
	o.x.idle.Put(o)
}

// newServedTag returns the tag that makes the connection manager trim idle peers before those
// that download, or nil.
func (x *Exchange) newServedTag() connmgr.DecayingTag {
	decayer, ok := connmgr.SupportsDecay(x.host.ConnManager())
	if !ok {
		return nil
	}
	tag, err := decayer.RegisterDecayingTag(servedTag, time.Minute, connmgr.DecayFixed(servedDecay), connmgr.BumpOverwrite())
	if err != nil {
		x.log.Debug("tag served peers", "err", err)
		return nil
	}
	return tag
}

// serve writes blocks to a peer over bitswap.
func (x *Exchange) serve(ctx context.Context, r *bitswapPeer, a bitswap.Serve) bitswap.Served {
	e := bitswap.Served{Peer: a.Peer, Seq: a.Seq}
	m := &wire.Message{Pending: a.Pending}
	out := x.outgoing()
	defer out.done()
	for _, c := range a.Cids {
		if data, ok := out.read(ctx, a.Peer, c); ok {
			m.Payloads = append(m.Payloads, wire.Payload{Prefix: c.Prefix(), Data: data})
		} else {
			e.Missing = append(e.Missing, c)
		}
	}
	if len(m.Payloads) > 0 {
		x.refundMisses(a.Peer, len(m.Payloads))
		if x.served != nil {
			x.served.Bump(a.Peer, servedValue) // if its queue is full, the next reply does it
		}
		_, err := r.data.sendMessage(ctx, out.size, m)
		e.Size, e.Failed = out.size, err != nil
	}
	return e
}

// serveLeaves writes leaves to a swarm peer, except those that are cancelled before their turn.
func (x *Exchange) serveLeaves(ctx context.Context, m *swarmPeer, a swarm.Serve, cancelled []atomic.Bool) swarm.Served {
	e := swarm.Served{Peer: a.Peer, Seq: a.Seq}
	frames, sizes := make([]frame.Frame, len(a.Cids)), make([]int, len(a.Cids))
	out := x.outgoing()
	defer out.done()
	for i, c := range a.Cids {
		data, ok := out.read(ctx, a.Peer, c)
		if ok {
			frames[i], sizes[i] = x.answer(ctx, a, i, data)
		}
		if frames[i] == nil {
			e.Missing = append(e.Missing, a.Numbers[i])
		}
		e.Size += sizes[i]
	}
	if len(e.Missing) == len(a.Cids) {
		return e
	}

	// A write may begin again on another stream, so a skipped frame is removed for good.
	wanted := func(yield func(frame.Frame) bool) {
		for i, f := range frames {
			switch {
			case f == nil:
			case cancelled[i].Load():
				frames[i] = nil
				e.Size -= sizes[i]
				e.Skipped = append(e.Skipped, a.Numbers[i])
			case !yield(f):
				return
			}
		}
	}
	packed, ended := x.packed(ctx, m, slices.Collect(wanted))
	defer ended()
	if packed.Data != nil {
		e.Packed, wanted = len(packed.Data), slices.Values([]frame.Frame{packed})
	}

	size := cmp.Or(e.Packed, e.Size)
	err := x.writeData(ctx, m, size, func(s *outStream) error {
		_, err := s.send(ctx, size, func() error { return s.frames.WriteSeq(wanted) })
		return err
	})
	e.Failed = err != nil
	return e
}

// answer returns the frame that answers the request for the ith leaf of a reply, and its size, or nil. Spans beyond
// the leaf stem from another peer's lie. They get no pieces, or the whole leaf in place of a patch.
func (x *Exchange) answer(ctx context.Context, a swarm.Serve, i int, leaf []byte) (_ frame.Frame, size int) {
	number, offset := a.Numbers[i], a.Offsets[i]
	fits := func(spans []frame.Span) bool { return len(spans) == 0 || spans[len(spans)-1].End <= len(leaf) }
	if a.Questions[i] != nil {
		if x.packing.Acquire(ctx, 1) != nil {
			return nil, 0
		}
		defer x.packing.Release(1)
	}

	switch q := a.Questions[i].(type) {
	case frame.Describe:
		f := frame.Pieces{Channel: a.Channel, Number: number, Level: q.Level}
		if fits(q.Spans) {
			f.Size, f.Pieces = len(leaf), delta.Describe(leaf, q.Spans, q.Level)
		}
		if q.Draft != (frame.Digest{}) && q.Draft == f.Digest() {
			f.Pieces = nil
		}
		return f, f.EncodedSize()
	case frame.Fill:
		if !fits(q.Spans) {
			break
		}
		if patch := delta.Patch(&x.codec, leaf, q.Spans); len(patch) < len(leaf) {
			return frame.Patch{Channel: a.Channel, Number: number, Data: patch}, len(patch)
		}
	default:
		if offset > len(leaf) {
			return nil, 0
		}
		if offset > 0 {
			return frame.Part{Channel: a.Channel, Number: number, Size: len(leaf), Offset: offset, Data: leaf[offset:]}, len(leaf) - offset
		}
	}
	return frame.Block{Channel: a.Channel, Number: number, Data: leaf}, len(leaf)
}

// look asks the store which blocks it has.
func (x *Exchange) look(ctx context.Context, a bitswap.Look) bitswap.Looked {
	e := bitswap.Looked{Peer: a.Peer, Blocks: make([]machine.Sized, len(a.Cids))}
	for i, c := range a.Cids {
		e.Blocks[i] = machine.Sized{Cid: c, Size: x.storedSize(ctx, c)}
	}
	return e
}

// storedSize is the size of a block in the store, or -1.
func (x *Exchange) storedSize(ctx context.Context, c cid.Cid) int {
	if size, err := x.o.Store.Size(ctx, c); err == nil {
		return size
	}
	return -1
}
