package node

import (
	"context"
	"errors"
	"iter"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// doctorTickets implements doctor.Tickets.
type doctorTickets struct{ n *Node }

func (d doctorTickets) Open(ctx context.Context, t ticket.Ticket) (otherNetwork bool, err error) {
	if _, err = d.n.OpenTicket(ctx, t.String()); errors.Is(err, ErrOffline) {
		return false, nil // local blocks can be checked all the same
	}
	return errors.Is(err, ErrNetwork), err
}

func (d doctorTickets) Unlisted(c cid.Cid) (key cid.Cid, ok bool) {
	return d.n.holders.Unlisted(c)
}

func (d doctorTickets) Providers(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	if d.n.isPublic(ctx) {
		return d.n.holders.PublicProviders(ctx, c)
	}
	return d.n.holders.Providers(ctx, c)
}

func (d doctorTickets) Introduce(ctx context.Context, p peer.ID, root cid.Cid) error {
	return d.n.holders.Introduce(ctx, p, root)
}
