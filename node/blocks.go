package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

type localOnlyKey struct{}

// LocalOnly returns a context under which a Session, and every call that reads content, asks no peer.
func LocalOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, localOnlyKey{}, true)
}

func isLocalOnly(ctx context.Context) bool { return ctx.Value(localOnlyKey{}) != nil }

// Blocks yields the stored blocks, in no order and under any codec. [Node.Public] omits the blocks of tickets.
func (n *Node) Blocks(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return admitSeq(ctx, n, func(ctx context.Context, yield func(cid.Cid, error) bool) {
		n.blocks().All(ctx)(yield)
	})
}

// GCEach is GC, and calls removed with each removed block that Blocks would have yielded.
func (n adapterAPI) GCEach(ctx context.Context, removed func(cid.Cid)) (_ GCResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return GCResult{}, fmt.Errorf("collect garbage: %w", err)
	}
	defer call.End(&err)
	if removed == nil {
		return GCResult{}, errors.New("collect garbage: the function is nil")
	}
	report := n.blocks().Listed(ctx, func(c cid.Cid) { call.Aside(func() { removed(c) }) })
	res, err := n.collector.GCEach(ctx, false, report)
	return GCResult(res), err
}

// ErrBlockKept means that a block stays, because a root reaches it or a running call uses it.
var ErrBlockKept = errors.New("pinned or in use")

// RemoveBlocks removes single blocks, and returns for each nil, block.ErrNotFound or ErrBlockKept.
func (n *Node) RemoveBlocks(ctx context.Context, cids []cid.Cid) ([]error, error) {
	return admitCall(ctx, n, "remove blocks", func(ctx context.Context) (results []error, err error) {
		if slices.Contains(cids, cid.Undef) {
			return nil, block.ErrUndefined
		}
		if err := n.flush(ctx); err != nil {
			return nil, err
		}

		// Outcomes are kept by multihash, since several CIDs may name one block. A stored block counts as kept until
		// the collector reports its removal.
		var stored []cid.Cid
		outcome := make(map[string]error)
		for _, c := range cids {
			_, err := n.blocks().Size(ctx, c)
			if _, inline := block.Inline(c); err == nil && inline {
				err = block.ErrNotFound
			}
			if errors.Is(err, block.ErrNotFound) {
				err = &block.NotFoundError{Cid: c}
			}
			if outcome[string(c.Hash())] = err; err == nil {
				outcome[string(c.Hash())], stored = ErrBlockKept, append(stored, c)
			}
		}

		if len(stored) > 0 {
			if err := n.collector.RemoveBlocks(ctx, stored, func(c cid.Cid) { outcome[string(c.Hash())] = nil }); err != nil {
				return nil, err
			}
			n.pruneProvided(ctx, stored)
		}

		for _, c := range cids {
			results = append(results, outcome[string(c.Hash())])
		}
		return results, nil
	})
}
