package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// unreliable is a source of blocks of which any may be missing or damaged. A block that cannot be read is missing.
type unreliable struct {
	blocks block.Getter
	has    func(cid.Cid) bool // does not read the block
	refers func(cid.Cid) bool // for an in-place root: a leaf with a reference is there, even while its file is away
}

func (u unreliable) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := u.blocks.Get(ctx, c)
	if err != nil && ctx.Err() == nil {
		err = block.ErrNotFound
	}
	return b, err
}

// walker returns a walker over these blocks, which asks Size whether a block is there before it reads one. It does not
// follow an in-place block, and refers may be true of any. So a block that the backup has never counts as in place.
func (u unreliable) walker() dag.Walker {
	return dag.Walker{
		Blocks:  u,
		InPlace: func(_ context.Context, c cid.Cid) bool { return u.refers != nil && u.refers(c) && !u.has(c) },
		Size: func(ctx context.Context, c cid.Cid) (int, error) {
			if !u.has(c) {
				return 0, cmp.Or(ctx.Err(), block.ErrNotFound)
			}
			return 0, nil
		},
	}
}

// countMissing counts the missing blocks below root, except those in seen. isThere, if not nil, recognises leaves that
// need no visit, and so no entry in seen.
func countMissing(ctx context.Context, w dag.Walker, seen *dag.Set, root cid.Cid, isThere func(cid.Cid) bool) (missing int, _ error) {
	w.Seen = seen
	err := w.Walk(ctx, root, func(n *dag.Node) error {
		if n.Absent() {
			missing++
		}
		if isThere != nil {
			n.Links = slices.DeleteFunc(n.Links, func(l codec.Link) bool { return l.Cid.Type() == cid.Raw && isThere(l.Cid) })
		}
		return nil
	})
	return missing, err
}
