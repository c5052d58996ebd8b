package exchange

import (
	"bytes"
	"context"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file does the hashing and the I/O for slices of leaves. swarm/pull.go and swarm/relay.go make the decisions.

// statesMax is how many leaves have their hash states cached, in 1 KiB for each MiB.
const statesMax = 1024

// stateCache spares a hash of the leaf for each slice. It holds no content: the store alone decides what can be served.
type stateCache interface {
	Add(cid.Cid, []midstate.State) (evicted bool)
	Get(cid.Cid) ([]midstate.State, bool)
}

func newStateCache() stateCache {
	cache, _ := lru.New[cid.Cid, []midstate.State](statesMax) // it fails only without a size
	return cache
}

// takeSlice hashes a slice for the machine. The reader of its stream does that itself, which keeps slices in order.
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
func (x *Exchange) join(ctx context.Context, a swarm.Join) any {
	leaf, err := block.Verify(a.Cid, a.Data)
	if err != nil {
		x.log.Error("join the slices of a leaf", "err", err)
	}
	x.states.Add(a.Cid, a.States)

	size := int64(leaf.Size())
	if x.unsaved.Acquire(ctx, size) != nil {
		return nil
	}
	return arrival{event: swarm.Joined{Key: a.Key, Number: a.Number, Block: leaf}, size: size}
}

// serveSlice writes a slice to a member.
func (x *Exchange) serveSlice(ctx context.Context, m *member, a swarm.ServeSlice) swarm.Served {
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
	err := x.writeData(ctx, m, e.Size, func(s *outStream) error { return s.sendFrames(ctx, e.Size, f) })
	e.Failed = err != nil
	return e
}

// readSlice completes the frame of a slice. It copies the bytes, so that a slow write does not hold the whole leaf.
func (x *Exchange) readSlice(ctx context.Context, a swarm.ServeSlice) (_ frame.Slice, ok bool) {
	f := a.Slice
	if f.Data != nil {
		return f, x.mayServe(a.Peer, a.Cid) // the permission may have ended since the machine checked it
	}

	out := x.outgoing()
	defer out.done()
	leaf, ok := out.load(ctx, a.Peer, a.Cid)
	if !ok || len(leaf) != f.Size {
		return f, false
	}

	states, cached := x.states.Get(a.Cid)
	if !cached {
		states = tail.StatesOf(leaf)
		x.states.Add(a.Cid, states)
	}
	f.Data = bytes.Clone(leaf[f.Offset:a.End])
	f.State = states[f.Offset/frame.SliceUnit]
	return f, true
}
