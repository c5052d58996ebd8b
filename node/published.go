package node

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// IsPublished reports whether a block belongs to a pin or to a public share. Cached blocks, unfinished downloads and
// unlisted shares do not count. It waits until the pins that have changed are indexed.
func (n *Node) IsPublished(ctx context.Context, c cid.Cid) (_ bool, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return false, fmt.Errorf("look up block: %w", err)
	}
	defer call.End(&err)
	if !c.Defined() {
		return false, fmt.Errorf("look up block: %w", block.ErrUndefined)
	}
	class, err := n.collector.Counts().Classes(ctx, c)
	return class&refcount.Published != 0, opError("list the pinned blocks", err)
}
