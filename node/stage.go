package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Stage calls f with a Putter for blocks that a root is about to reach. They are on disk when Put returns, and safe
// from garbage collection and eviction until f returns. Private blocks stay private. Put may be called concurrently.
func (n *Node) Stage(f func(block.Putter) error) error {
	if err := n.life.Err(); err != nil {
		return fmt.Errorf("stage blocks: %w", err)
	}
	if f == nil {
		return errors.New("stage blocks: the function is nil")
	}
	b := newBatch(n, AddOptions{NoPin: true})
	defer b.release()
	return f(stage{b})
}

type stage struct{ batch *batch }

func (s stage) Put(ctx context.Context, blocks ...block.Block) error {
	if len(blocks) == 0 {
		return nil
	}
	return s.batch.store(ctx, blocks)
}

// CheckPublic fails with ErrPrivate if one of the blocks is hidden from readers with PublicOnly.
func (n *Node) CheckPublic(ctx context.Context, cids ...cid.Cid) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("check blocks: %w", err)
	}
	defer call.End(&err)
	for _, c := range cids {
		if n.access.Private(ctx, c) {
			return fmt.Errorf("block %s: %w", c, ErrPrivate)
		}
	}
	return nil
}

// CopyIn copies the in-place blocks below root into the repo, and reports whether the repo then has the whole DAG. It
// fetches nothing. The caller holds root.
func (n *Node) CopyIn(ctx context.Context, root cid.Cid) (complete bool, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return false, fmt.Errorf("copy in %s: %w", root, err)
	}
	defer call.End(&err)
	if err = block.Check(root); err == nil {
		err = n.keeper.CopyIn(ctx, n.store, root)
	}
	if errors.Is(err, block.ErrNotFound) {
		return false, nil
	}
	if err == nil {
		_, complete, err = n.keeper.Survey(ctx, root)
	}
	if err != nil {
		return false, fmt.Errorf("copy in %s: %w", root, err)
	}
	return complete, nil
}
