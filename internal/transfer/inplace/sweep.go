package inplace

import (
	"cmp"
	"context"
	"slices"

	"github.com/ipfs/go-cid"
)

// Depth says how closely Sweep looks at a leaf.
type Depth int

// The depths.
const (
	Attributes Depth = iota // as Inspect does
	Content                 // as Get does
)

// Sweep checks the saved references of the wanted blocks, and passes on those that are intact. It goes through the
// files in the order in which they were added, and so reads the state from start to end and the index not at all.
func (s *Store) Sweep(ctx context.Context, depth Depth, wanted func(cid.Cid) bool, intact func(c cid.Cid, size int)) error {
	return s.scan(ctx, s.o.State, func(leaves []*ref) error {
		leaves[0].file.saved = false // keeps this copy from logging: the leaf may be intact in a later file
		slices.SortFunc(leaves, func(a, b *ref) int { return cmp.Compare(a.offset, b.offset) })
		for _, r := range leaves {
			if ctx.Err() == nil && wanted(r.cid) && r.isIntact(depth) {
				intact(r.cid, r.blockSize())
			}
		}
		return ctx.Err()
	})
}

func (r *ref) isIntact(depth Depth) bool {
	if depth == Attributes {
		return r.check() == nil
	}
	_, err := r.block(r.cid)
	return err == nil
}
