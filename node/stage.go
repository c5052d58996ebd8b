package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// Stage calls f with a Putter for blocks that a root is about to reach. They are on disk when Put returns, and safe
// from garbage collection and eviction until f returns. A private block stays private if a root or a running call
// needs it; any other is replaced, as if it had been collected first. Put may be called concurrently.
func (n adapterAPI) Stage(f func(block.Putter) error) error {
	if err := n.life.Err(); err != nil {
		return fmt.Errorf("stage blocks: %w", err)
	}
	if f == nil {
		return errors.New("stage blocks: the function is nil")
	}
	b := newBatch(n.Node, AddOptions{NoPin: true})
	defer b.release()
	return f(stage{b})
}

type stage struct{ batch *batch }

func (s stage) Put(ctx context.Context, blocks ...block.Block) error {
	if len(blocks) == 0 {
		return nil
	}
	if err := s.batch.node.dropPrivateGarbage(ctx, blocks); err != nil {
		return err
	}
	return s.batch.store(ctx, blocks)
}

// emptyNodeSizeMax is the size in bytes of an empty UnixFS file; an empty folder is smaller.
const emptyNodeSizeMax = 6

// dropPrivateGarbage keeps private leftovers from hiding the same bytes when they are written again. A restore leaves
// many, such as the earlier versions of a folder in MFS.
func (n *Node) dropPrivateGarbage(ctx context.Context, blocks []block.Block) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	for _, b := range blocks {
		switch status := n.access.Status(b.Cid()); {
		case status.Origin == access.Unlabelled, status.Public:
		case status.Origin == access.Withheld: // public in the repo that it came from
			n.access.Reveal(b.Cid())
		case b.Size() > emptyNodeSizeMax: // many shares have empty nodes, which readers need not fetch
			_ = n.collector.Remove(ctx, b.Cid()) // then it stays private
		}
	}
	return nil
}

// CheckPublic fails with ErrPrivate if one of the blocks is hidden from the public view.
func (n adapterAPI) CheckPublic(ctx context.Context, cids ...cid.Cid) error {
	return n.admit(ctx, "check blocks", func(ctx context.Context) error {
		for _, c := range cids {
			if n.access.For(access.Peer).Hides(ctx, c) {
				return fmt.Errorf("block %s: %w", c, ErrPrivate)
			}
		}
		return nil
	})
}

// HasCopy reports whether the repo itself holds a block, rather than a user's file or nothing. It changes nothing.
func (n adapterAPI) HasCopy(ctx context.Context, c cid.Cid) (bool, error) {
	return admitCall(ctx, n.Node, "look for a block", func(ctx context.Context) (bool, error) { return n.files.HasCopy(ctx, c) })
}

// CopyIn copies the in-place blocks below root into the repo, and reports whether the repo then has the whole DAG. It
// fetches nothing. The caller holds root.
func (n adapterAPI) CopyIn(ctx context.Context, root cid.Cid) (bool, error) {
	return admitCall(ctx, n.Node, "copy in "+root.String(), func(ctx context.Context) (complete bool, err error) {
		if err = block.Check(root); err == nil {
			err = n.collector.CopyIn(ctx, n.store, root)
		}
		if errors.Is(err, block.ErrNotFound) {
			return false, nil
		}
		if err == nil {
			_, complete, err = n.collector.Survey(ctx, root)
		}
		return complete, err
	})
}
