package kubo

import (
	"cmp"
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
)

// gap is the error for a missing or damaged block, which does not end a walk.
type gap struct{ error }

// gaps counts the gaps of one walk, and keeps the first.
type gaps struct {
	count int
	first error
}

// walk gets the blocks of a pin, depth first, except those in whole. If it meets no gap, it adds its blocks to whole.
// Any other error of get ends it.
func walk(ctx context.Context, get func(context.Context, cid.Cid) (block.Block, error), pin fsrepo.Pin, whole map[cid.Cid]bool) (found gaps, _ error) {
	var visited []cid.Cid
	err := dag.DepthFirst(ctx, codec.Link{Cid: pin.Cid}, func(l codec.Link) (links []codec.Link, _ error) {
		if whole[l.Cid] || !l.Cid.Defined() {
			return nil, nil
		}
		whole[l.Cid], visited = true, append(visited, l.Cid)
		b, err := get(ctx, l.Cid)
		if err != nil && !errors.As(err, new(*gap)) {
			return nil, err
		}
		if err == nil && !pin.Direct {
			links, err = codec.Links(b)
		}
		if err != nil {
			found = gaps{found.count + 1, cmp.Or(found.first, err)}
		}
		return links, nil
	})
	if found.count > 0 || pin.Direct {
		for _, c := range visited {
			delete(whole, c)
		}
	}
	return found, cmp.Or(err, ctx.Err())
}
