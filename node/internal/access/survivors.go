package access

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// HideSurvivors hides the cached blocks that have outlived a collection only because private content has the same
// bytes. A stranger could otherwise tell them from the rest of the cache.
func (b *Blocks) HideSurvivors(ctx context.Context) error {
	if b.Empty() {
		return b.DropPublicCopies(ctx, func(cid.Cid) bool { return false })
	}
	roots, err := b.o.Collector.Roots(ctx)
	if err != nil {
		return err
	}

	// Downloads and MFS keep cached blocks. A stranger can follow their links up to the first hidden node.
	visible := new(dag.Set)
	var hidden []cid.Cid
	walker := dag.Walker{Blocks: b.o.Known, IsLeaf: b.o.IsLeaf, Seen: visible}
	stopAtHidden := func(node *dag.Node) error {
		if len(node.Links) > 0 && b.For(Peer).Hides(ctx, node.Cid) {
			hidden = append(hidden, node.Cid)
			node.Links = nil
		}
		return nil
	}
	for _, root := range roots {
		if root.Audience != retain.AsCached {
			continue
		}
		if !root.Mutable && b.Secret(root.Cid) {
			hidden = append(hidden, root.Cid)
		} else if err := walker.Walk(ctx, root.Cid, stopAtHidden); err != nil {
			return err
		}
	}

	if err := b.DropPublicCopies(ctx, visible.Has); err != nil {
		return err
	}
	return b.WithholdBelow(ctx, hidden, visible.Has)
}
