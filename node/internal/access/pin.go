package access

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// FindUnsupplied returns a private block that a public pin of the stored DAG below root would publish, or cid.Undef. The
// pin's caller is a public source of the blocks that it has supplied.
//
// It compares whole CIDs, because a forged link can hide a real one from a dag.Set.
func (b *Blocks) FindUnsupplied(ctx context.Context, root cid.Cid, supplied func(cid.Cid) bool) (cid.Cid, error) {
	if b.Empty() {
		return cid.Undef, nil
	}
	isRefused := func(c cid.Cid) bool {
		_, inline := block.Inline(c)
		return !inline && b.For(PublicPin).Hides(ctx, c) && !supplied(c)
	}

	walker := dag.Walker{Blocks: b.store, IsLeaf: b.o.IsLeaf}
	seen := cid.NewSet()
	for pending := []cid.Cid{root}; len(pending) > 0; pending = pending[1:] {
		c := pending[0]
		if isRefused(c) {
			return c, nil
		}
		node, err := walker.Load(ctx, c)
		if err != nil {
			return cid.Undef, err
		}
		for _, link := range node.Links {
			publicLeaf := link.Cid.Type() == cid.Raw && !isRefused(link.Cid)
			if !publicLeaf && seen.Visit(link.Cid) {
				pending = append(pending, link.Cid)
			}
		}
	}
	return cid.Undef, nil
}
