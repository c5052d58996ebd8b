package backup

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// shelf is blocks of which any may be missing or damaged.
type shelf interface {
	block.Getter
	// Has reports whether a block is there, without reading it.
	Has(cid.Cid) bool
}

// withFiles is a shelf for an in-place root: a leaf with a reference is there, even while its file is away.
type withFiles struct {
	shelf
	files *inplace.Store
}

// countMissing walks the DAG below root, but for the blocks that were seen before, and counts those that
// the shelf lacks.
func countMissing(ctx context.Context, from shelf, seen retain.Marks, root cid.Cid) (missing int, _ error) {
	for stack := []cid.Cid{root}; len(stack) > 0 && ctx.Err() == nil; {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !seen.Visit(c) {
			continue
		}
		links, ok := linksOn(ctx, from, c)
		if !ok {
			missing++
		}
		stack = append(stack, links...)
	}
	return missing, ctx.Err()
}

// linksOn returns the links of a block, and whether the block is there. Raw leaves are not read.
func linksOn(ctx context.Context, from shelf, c cid.Cid) (_ []cid.Cid, ok bool) {
	b, inline := block.Inline(c)
	if inline {
		return linksOf(b), true
	}
	if w, ok := from.(withFiles); ok && w.files != nil && w.files.Refers(c) && !w.Has(c) {
		return nil, true
	}
	if ok = from.Has(c); !ok || c.Type() == cid.Raw {
		return nil, ok
	}
	b, err := from.Get(ctx, c)
	if err != nil {
		return nil, false
	}
	return linksOf(b), true
}

// linksOf returns the links of a block; one that cannot be decoded has none.
func linksOf(b block.Block) (cids []cid.Cid) {
	links, _ := codec.Links(b)
	for _, l := range links {
		cids = append(cids, l.Cid)
	}
	return cids
}
