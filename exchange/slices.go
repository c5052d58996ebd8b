package exchange

import (
	"bytes"
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file does the hashing and the I/O for slices of leaves.

// takeSlice hashes a slice for the engine. The reader of its stream does that itself, which keeps slices in order.
func (x *Exchange) takeSlice(ctx context.Context, p peer.ID, f frame.Slice) error {
	if x.receptionOf(p, f.Channel) == nil {
		return nil
	}
	size := int64(len(f.Data))
	if err := x.unsaved.Acquire(ctx, size); err != nil {
		return err
	}
	return x.post(ctx, arrival{event: swarm.Slice{Peer: p, Slice: tail.Hash(f)}, size: size})
}

// join returns the arrival of a leaf that has come in slices, or nil if the exchange has stopped. The leaf is hashed
// once more, so that no stored byte depends on the proofs of slices.
func (x *Exchange) join(ctx context.Context, a fetch.Join) any {
	leaf, err := block.Verify(a.Cid, a.Data)
	if err != nil {
		x.log.Error("join the slices of a leaf", "err", err)
	} else {
		x.sliced.get(a.Cid, len(a.Data), func() slicedLeaf { return slicedLeaf{a.Data, a.States} })
	}

	size := int64(leaf.Size())
	if x.unsaved.Acquire(ctx, size) != nil {
		return nil
	}
	return arrival{event: fetch.Joined{Key: a.Key, Number: a.Number, Block: leaf}, size: size}
}

// serveSlice writes a slice to a swarm peer.
func (x *Exchange) serveSlice(ctx context.Context, m *swarmPeer, a swarm.ServeSlice) swarm.Served {
	e := swarm.Served{Peer: a.Peer, Seq: a.Seq}
	f, ok := x.readSlice(ctx, a)
	if !ok {
		e.Missing = []int{a.Slice.Number}
		return e
	}

	e.Size = len(f.Data)
	if ended := x.observeSend(a.Peer, a.Cid, e.Size); ended != nil {
		defer ended()
	}
	err := x.writeData(ctx, m, e.Size, func(s *outStream) (err error) {
		e.Packed, err = x.sendReply(ctx, m, s, e.Size, f)
		return err
	})
	e.Failed = err != nil
	return e
}

// readSlice completes the frame of a slice. It copies the bytes, so that a slow write does not hold the whole leaf.
func (x *Exchange) readSlice(ctx context.Context, a swarm.ServeSlice) (_ frame.Slice, ok bool) {
	f := a.Slice
	if !x.mayServe(a.Peer, a.Cid) { // the permission may have ended since the engine checked it
		return f, false
	}
	if f.Data != nil {
		return f, true
	}

	// The store alone decides what can be served. The read serves other peers too, so the end of this write does not stop it.
	if x.storedSize(ctx, a.Cid) != f.Size {
		return f, false
	}
	leaf := x.sliced.get(a.Cid, f.Size, func() slicedLeaf {
		data, _ := (&outgoing{x: x}).load(context.WithoutCancel(ctx), a.Cid)
		return slicedLeaf{data, tail.StatesOf(data)}
	})
	if len(leaf.data) != f.Size {
		return f, false
	}

	f.Data = bytes.Clone(leaf.data[f.Offset:a.End])
	f.State = leaf.states[f.Offset/frame.SliceUnit]
	return f, true
}
