package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/published"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// IsPublished reports whether a block belongs to a pin or to a public share. Cached blocks, unfinished downloads and
// unlisted shares do not count. The first call walks all pins, and later ones walk the pins that have changed.
func (n *Node) IsPublished(ctx context.Context, c cid.Cid) (_ bool, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return false, fmt.Errorf("look up block: %w", err)
	}
	defer call.End(&err)
	if !c.Defined() {
		return false, fmt.Errorf("look up block: %w", block.ErrUndefined)
	}
	return n.published.Has(ctx, c)
}

// watchRoots has access control and the published blocks follow the roots.
func (n *Node) watchRoots() {
	n.published = published.New(published.Options{Roots: n.publishedRoots, Blocks: n.files.Known(), Life: n.life})
	n.keeper.Watch(func(ctx context.Context, root cid.Cid) {
		n.published.Changed()
		n.access.RootChanged(ctx, root)
	})
}

// publishedRoots returns the roots that the node serves to everyone and advertises by their CID.
func (n *Node) publishedRoots(ctx context.Context) (list []published.Root, _ error) {
	roots, err := n.keeper.Roots(ctx)
	for _, r := range roots {
		if r.Audience == retain.Everyone && slices.Contains(r.Advertise, r.Cid) {
			list = append(list, published.Root{Cid: r.Cid})
		}
	}
	return list, err
}
