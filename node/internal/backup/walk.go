package backup

import (
	"cmp"
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// unreliable is a source of blocks of which any may be missing or damaged. A block that cannot be read is missing.
type unreliable struct {
	blocks block.Getter
	has    func(cid.Cid) bool // does not read the block
	files  *inplace.Store     // for an in-place root: a leaf with a reference is there, even while its file is away
}

func (u unreliable) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := u.blocks.Get(ctx, c)
	if err != nil && ctx.Err() == nil {
		err = block.ErrNotFound
	}
	return b, err
}

// walker returns a walker over these blocks, which asks Size whether a block is there before it reads one. It does not
// follow an in-place block, and Refers may be true of any. So a block that the backup has never counts as in place.
func (u unreliable) walker() dag.Walker {
	return dag.Walker{
		Blocks:  u,
		InPlace: func(_ context.Context, c cid.Cid) bool { return u.files != nil && u.files.Refers(c) && !u.has(c) },
		Size: func(ctx context.Context, c cid.Cid) (int, error) {
			if !u.has(c) {
				return 0, cmp.Or(ctx.Err(), block.ErrNotFound)
			}
			return 0, nil
		},
	}
}

// countMissing counts the missing blocks below root, except those in seen.
func countMissing(ctx context.Context, w dag.Walker, seen *dag.Set, root cid.Cid) (missing int, _ error) {
	w.Seen = seen
	err := w.Walk(ctx, root, func(n *dag.Node) error {
		if n.Absent() {
			missing++
		}
		return nil
	})
	return missing, err
}
