package node

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// ConfirmDownload tells the issuer of a ticket that all of its content, root, is saved. Call it after the output is
// written, since the sender may then leave. It gives up after a few seconds if the issuer is away, and does nothing for
// content that has no ticket.
func (n *Node) ConfirmDownload(ctx context.Context, root cid.Cid) {
	if n.host == nil {
		return
	}
	ctx, unbind := n.life.Bind(ctx)
	defer unbind()
	n.holders.ConfirmDownload(ctx, root)
}

// Downloaders returns the latest 128 peers that have confirmed their download of a share since the node was opened.
// That is their own claim; see [Node.ConfirmDownload].
func (n *Node) Downloaders(root cid.Cid) []peer.ID {
	if n.host == nil {
		return nil
	}
	return n.holders.Downloaders(root)
}
