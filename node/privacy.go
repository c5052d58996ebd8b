package node

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// privacyWalkMax is how many blocks MayReachPrivate looks at, since a gateway's request waits for it. That covers
// 16 GiB in leaves of the default size.
const privacyWalkMax = 1 << 14

var errMayBePrivate = errors.New("the DAG may have a private block")

// IsPrivate reports whether a block is hidden from the public view.
func (n adapterAPI) IsPrivate(ctx context.Context, c cid.Cid) bool {
	if n.access.Empty() { // a block gets its label before it is fetched or stored
		return false
	}

	// A cancelled read-ahead must not make a public block seem private.
	ctx, call, err := n.life.Admit(context.WithoutCancel(ctx))
	if err != nil {
		return true
	}
	defer call.End(nil)
	return n.holders.Hides(ctx, c)
}

// MayReachPrivate reports whether the DAG below root may have a private block. It fetches nothing, so in a repo with
// private blocks, a missing node may lead to one.
func (n adapterAPI) MayReachPrivate(ctx context.Context, root cid.Cid) bool {
	err := n.admit(ctx, "check blocks", func(ctx context.Context) error {
		if n.holders.Hides(ctx, root) {
			return errMayBePrivate
		}
		if n.access.Empty() || n.isPublishedWhole(ctx, root) {
			return nil
		}

		visited := 0
		return dag.Walker{Blocks: arrivedBlocks{n.Node}, IsLeaf: n.files.IsLeaf}.Walk(ctx, root, func(at *dag.Node) error {
			visited++
			if visited > privacyWalkMax || at.State == dag.Missing || n.holders.Hides(ctx, at.Cid) {
				return errMayBePrivate
			}
			return nil
		})
	})
	return err != nil
}

// isPublishedWhole reports whether c is known to be published together with all that it links to.
func (n *Node) isPublishedWhole(ctx context.Context, c cid.Cid) bool {
	published, err := n.IsPublished(ctx, c)
	if err != nil || !published {
		return false
	}
	if n.directPins.Count() == 0 {
		return true
	}
	_, err = n.directPins.Get(ctx, c)
	return errors.Is(err, ErrNotPinned)
}

// arrivedBlocks has the stored blocks, and the fetched ones that are about to be.
type arrivedBlocks struct{ node *Node }

func (a arrivedBlocks) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := a.node.unsaved(c); ok {
		return b, nil
	}
	return a.node.store.Get(ctx, c)
}
