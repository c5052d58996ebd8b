package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// walk advances w through the store, and visits the blocks that are not raw: a node, or the zero Block for a leaf.
// If a block is missing, w stops before it. leaves are those of an earlier walk, or nil; the store is not asked
// about them again.
func (x *Exchange) walk(ctx context.Context, w *skeleton.Walk, leaves []cid.Cid, visit func(cid.Cid, block.Block) error) error {
	for c, more := w.Next(); more; c, more = w.Next() {
		b, err := x.walkBlock(ctx, w, c, leaves)
		if err == nil {
			err = visit(c, b)
		}
		if err != nil {
			return fmt.Errorf("walk %s: %w", c, err)
		}
	}
	return nil
}

// walkBlock advances w past c, and returns the block if it is a node.
func (x *Exchange) walkBlock(ctx context.Context, w *skeleton.Walk, c cid.Cid, leaves []cid.Cid) (block.Block, error) {
	number := len(w.Leaves())
	known := number < len(leaves) && leaves[number] == c
	if ctx.Err() == nil {
		if known || (x.o.IsLeaf != nil && x.o.IsLeaf(c)) {
			return block.Block{}, w.Leaf()
		}
	}
	b, err := x.o.Store.Get(ctx, c)
	if err != nil {
		return block.Block{}, err
	}
	links, err := x.links(b)
	switch {
	case err != nil:
		return block.Block{}, err
	case len(links) == 0:
		return block.Block{}, w.Leaf()
	}
	return b, w.Node(b.Size(), links)
}

// load finds out which blocks of a DAG the store has.
func (x *Exchange) load(ctx context.Context, a swarm.Load) swarm.Loaded {
	e := swarm.Loaded{Key: a.Key, Index: swarm.Index{Leaves: a.Leaves, Nodes: a.Nodes}}
	if a.Key.IsMasked() {
		e.Err = &block.NotFoundError{Cid: a.Key.Root}
		return e
	}
	if a.Leaves == nil {
		w := skeleton.New(a.Key.Root, a.Key.Stops()...)
		e.Err = x.walk(ctx, w, nil, x.stopAtSecret(a.Key.Root))
		if e.Err != nil {
			if errors.Is(e.Err, block.ErrNotFound) {
				e.Missing, _ = w.Next()
				e.Begun = x.hasBegun(ctx, a.Key.Root, w.Leaves())
			}
			return e
		}
		e.Index.Leaves, e.Index.Inner, e.Index.Nodes = w.Leaves(), w.Inner(), w.Nodes()
	}
	e.Index.Sizes = make([]int, len(e.Index.Leaves))
	for i, c := range e.Index.Leaves {
		e.Index.Sizes[i] = x.storedSize(ctx, c)
	}
	return e
}

// hasBegun reports whether the store has a DAG's first leaf. Peers see the answer in their credit, so a secret leaf
// does not count for a public DAG.
func (x *Exchange) hasBegun(ctx context.Context, root cid.Cid, leaves []cid.Cid) bool {
	if len(leaves) == 0 {
		return false
	}
	hidden := x.o.Secret != nil && x.o.Secret(leaves[0]) && !x.o.Secret(root)
	return !hidden && x.storedSize(ctx, leaves[0]) >= 0
}

// check returns a swarm.Checked if the store has the block, and nil if not.
func (x *Exchange) check(ctx context.Context, a swarm.Check) any {
	if x.storedSize(ctx, a.Cid) < 0 {
		return nil
	}
	return swarm.Checked{Peer: a.Peer, Channel: a.Channel}
}

// serveNodes writes the nodes of a DAG, all on one stream to keep their order.
func (x *Exchange) serveNodes(ctx context.Context, m *swarmPeer, a swarm.ServeNodes, leaves []cid.Cid) swarm.Served {
	err := x.writeData(ctx, m, 0, func(s *outStream) error { return x.writeNodes(ctx, m, s, a, leaves) })
	return swarm.Served{Peer: a.Peer, Seq: a.Seq, Failed: err != nil}
}

// writeNodes walks a DAG in the store, and writes its nodes in Nodes frames, followed by an Index with the totals. The
// receiver repeats the walk to number the leaves, so a node needs no CID. A leaf whose CID is not raw could be a node
// too, so a run of such leaves is sent as a count.
func (x *Exchange) writeNodes(ctx context.Context, m *swarmPeer, s *outStream, a swarm.ServeNodes, leaves []cid.Cid) error {
	w := skeleton.New(a.Key.Root, a.Key.Stops()...)
	f, size := frame.Nodes{Channel: a.Channel}, 0
	err := x.walk(ctx, w, leaves, func(c cid.Cid, b block.Block) error {
		if !x.mayServe(a.Peer, c) {
			return errNotPermitted
		}

		// Send the frame once it is full. A node larger than nodesSize still fits a frame without other nodes.
		node := b.Cid().Defined()
		overflows := node && size > 0 && size+b.Size() > nodesSize
		if overflows || len(f.Items) == frame.ItemsMax {
			if _, err := x.sendReply(ctx, m, s, size, f); err != nil {
				return err
			}
			f.Items, size = nil, 0
		}
		switch last := len(f.Items) - 1; {
		case w.Nodes() < a.From, node && w.Nodes() == a.From: // the peer has this part of the walk already
		case node:
			f.Items = append(f.Items, frame.Item{Data: b.RawData()})
			size += b.Size()
		case last >= 0 && f.Items[last].Leaves > 0:
			f.Items[last].Leaves++
		default:
			f.Items = append(f.Items, frame.Item{Leaves: 1})
		}
		return nil
	})
	if err != nil {
		return err
	}

	index := frame.Index{Channel: a.Channel, Nodes: w.Nodes(), Leaves: len(w.Leaves()), Pushed: a.Pushed}
	if len(f.Items) == 0 {
		return s.sendFrames(ctx, size, index)
	}
	_, err = x.sendReply(ctx, m, s, size, f, index)
	return err
}

var errSecret = errors.New("a private node is below a public root")

// stopAtSecret returns a visitor that ends a walk where a public DAG links into a secret one. A fetch would otherwise name
// the missing leaves of that one to every peer.
func (x *Exchange) stopAtSecret(root cid.Cid) func(cid.Cid, block.Block) error {
	public := x.o.Secret != nil && !x.o.Secret(root)
	return func(c cid.Cid, node block.Block) error {
		if public && node.Cid().Defined() && x.o.Secret(c) {
			return errSecret
		}
		return nil
	}
}
