package node

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

// ErrNoBrowsers means that neither the node nor its relay has an address that browsers can dial.
var ErrNoBrowsers = ticketaddr.ErrNoBrowsers

// BrowserTicket is a ticket that browsers can open too.
type BrowserTicket struct {
	Ticket string `json:"ticket"`
	// Expires is when browsers can no longer use it, since the certificates in its address have rotated out. Other peers still can.
	Expires time.Time `json:"expires"`
	// Route says from where browsers reach the node.
	Route Route `json:"route"`
	// Relay is the ID of a relay that they may go through. It must have this node in RelayPolicy.Allow.
	Relay string `json:"relay,omitempty"`
}

// BrowserTicket adds a WebTransport address to one of the node's tickets. The result has the same secret and terms.
// For an empty text it only checks that the node has such an address. The error is
// ErrNoBrowsers or ErrOffline.
func (n *Node) BrowserTicket(ctx context.Context, text string) (BrowserTicket, error) {
	return admitCall(ctx, n, "make ticket for browsers", func(ctx context.Context) (BrowserTicket, error) {
		if n.host == nil {
			return BrowserTicket{}, ErrOffline
		}
		if text == "" {
			_, err := n.routes.ForBrowsers(n.routes.Await(ctx, false), false)
			return BrowserTicket{}, err
		}

		t, err := ticket.Parse(text)
		if err != nil {
			return BrowserTicket{}, err
		}
		if t.Peer.ID != n.id {
			return BrowserTicket{}, errors.New("another node has issued the ticket")
		}
		r, err := n.routes.ForBrowsers(t.Peer.Addrs, t.Internet)
		if err != nil {
			return BrowserTicket{}, err
		}

		t.Peer = peer.AddrInfo{ID: n.id, Addrs: r.Addrs}
		return BrowserTicket{Ticket: t.String(), Expires: r.Expires, Route: Route(r.Route), Relay: r.Relay.String()}, nil
	})
}
