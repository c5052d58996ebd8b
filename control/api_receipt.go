package control

import (
	"context"
	"net/url"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// ConfirmDownload tells the issuer of a ticket that its content, ref, is saved; see node.Node.ConfirmDownload.
func (c *Client) ConfirmDownload(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "tickets/receipt", url.Values{"ref": {ref}})
}

func (s *server) confirmDownload(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	s.node.ConfirmDownload(ctx, root)
	return Pin{Cid: root.String()}, nil
}

// receiversOf lists the peers that fetch the content of a share, or have sent a receipt for it.
func (s *server) receiversOf(x node.Share, content cid.Cid) (list []Receiver) {
	written := s.node.Downloaders(content)
	pieces := 1 // unless the exchange knows better
	for _, to := range s.node.Receivers(content) {
		r := Receiver{Peer: to.Peer.String(), Pieces: to.Of, PiecesHere: to.Leaves, WebHost: adapter.Of(s.node).IsLinkHost(to.Peer, x.Cid)}
		if i := slices.Index(written, to.Peer); i >= 0 {
			r.Written, r.PiecesHere = true, to.Of
			written = slices.Delete(written, i, i+1)
		}
		list = append(list, r)
		pieces = to.Of
	}

	// These had the content already, or got it by CID or from other receivers.
	for _, p := range written {
		list = append(list, Receiver{Peer: p.String(), Pieces: pieces, PiecesHere: pieces, Written: true})
	}
	return list
}
