package node

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/access"
)

// Below returns the view in which a root is shown to a browser. A public root gets the public view, since a stranger may
// have linked it to this node's shares, and put a page beside those links.
func (n adapterAPI) Below(ctx context.Context, root cid.Cid) *Node {
	if n.access.For(access.Request).Hides(ctx, root) || n.access.For(access.Visitor).Hides(ctx, root) {
		return n.Node
	}
	return n.Public()
}
