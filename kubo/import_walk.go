package kubo

import (
	"context"
	"errors"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// gap is the error for a block that a walk goes on without.
type gap struct{ error }

// gaps are those of one walk.
type gaps struct {
	count int
	first error
}

// walk gets the blocks of a pin, depth first, except those in whole. If it meets no gap, it adds its blocks to whole.
// Any other error of get ends it.
func walk(ctx context.Context, get func(context.Context, cid.Cid) (block.Block, error), pin fsrepo.Pin, whole map[cid.Cid]bool) (found gaps, _ error) {
	var visited []cid.Cid
	for stack := []cid.Cid{pin.Cid}; len(stack) > 0 && ctx.Err() == nil; {
		c := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; whole[c] || !c.Defined() {
			continue
		}
		whole[c], visited = true, append(visited, c)
		b, err := get(ctx, c)
		if err != nil && !errors.As(err, new(*gap)) {
			return found, err
		}
		var links []codec.Link
		if err == nil && !pin.Direct {
			links, err = codec.Links(b)
		}
		if err != nil {
			if found.count++; found.first == nil {
				found.first = err
			}
		}
		for _, l := range slices.Backward(links) { // files are stored from their start
			stack = append(stack, l.Cid)
		}
	}
	if found.count > 0 || pin.Direct {
		for _, c := range visited {
			delete(whole, c)
		}
	}
	return found, ctx.Err()
}
