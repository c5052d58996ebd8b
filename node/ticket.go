package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/share"
	"github.com/p2pnode/p2pnode/internal/ticket"
)

// Errors of tickets.
var (
	// ErrExpired means a ticket whose time is over.
	ErrExpired = ticket.ErrExpired
	// ErrWithdrawn means a ticket that its issuer no longer accepts. A receiver learns of it when it fetches.
	ErrWithdrawn = ticket.ErrWithdrawn
	// ErrNetwork means a ticket of another network than the node is in.
	ErrNetwork = errors.New("the ticket is for another network")
)

// IssuedTicket describes a live ticket of a share, without its secret.
type IssuedTicket struct {
	ID      string    `json:"id"` // for Withdraw
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Public  bool      `json:"public,omitempty"`
	Legacy  bool      `json:"legacy,omitempty"`

	Internet bool `json:"internet,omitempty"` // its holders meet through the public IPFS network
}

// Ticket returns the newest ticket of a share, with the addresses that this node has now. While a relay reservation or
// a port mapping is still to come, it waits for that, 15 seconds at most. A ticket is the permission
// to read, so keep it out of logs. The error is ErrNotShared or ErrOffline.
func (n *Node) Ticket(ctx context.Context, root cid.Cid) (_ string, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return "", fmt.Errorf("make ticket for %s: %w", root, err)
	}
	defer call.End(&err)
	s, err := n.shares.Newest(ctx, root)
	if err == nil && n.host == nil {
		err = ErrOffline
	}
	if err != nil {
		return "", fmt.Errorf("make ticket for %s: %w", root, err)
	}
	return n.ticketText(ctx, s), nil
}

func (n *Node) ticketText(ctx context.Context, s share.Share) string {
	t := s.Ticket(s.Newest())
	t.Network, t.Private, t.Peer = n.network, n.private, peer.AddrInfo{ID: n.id, Addrs: n.routes.Await(ctx, t.Internet)}
	return t.String()
}

// Tickets lists the live tickets of a share, the oldest first. The error is ErrNotShared when there are none.
func (n *Node) Tickets(ctx context.Context, root cid.Cid) (list []IssuedTicket, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return nil, fmt.Errorf("list tickets of %s: %w", root, err)
	}
	defer call.End(&err)
	s, err := n.shares.Get(ctx, root)
	if err != nil {
		return nil, fmt.Errorf("list tickets of %s: %w", root, err)
	}
	for _, t := range s.Tickets {
		list = append(list, IssuedTicket{t.Secret.ID(), t.Name, t.Created, t.Expires, t.Public, t.Legacy, t.Internet})
	}
	return list, nil
}

// Withdraw ends one ticket of this node for good, given its text or ID, and returns the root of its share. With the
// last ticket the share ends, as by Unshare. The error is ErrNotShared when there is no such ticket.
func (n *Node) Withdraw(ctx context.Context, textOrID string) (_ cid.Cid, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return cid.Undef, fmt.Errorf("withdraw ticket: %w", err)
	}
	defer call.End(&err)
	id := textOrID
	if !ticket.IsID(id) {
		t, err := ticket.Parse(textOrID)
		if err != nil {
			return cid.Undef, err
		}
		id = t.Secret.ID()
	}
	root, err := n.shares.Withdraw(ctx, id)
	if err != nil {
		return cid.Undef, fmt.Errorf("withdraw ticket %s: %w", id, err)
	}
	return root, nil
}

// OpenTicket takes a ticket, whose content is then read by the CID that is returned. The node fetches it only from
// peers that prove the same ticket, and passes it on only to them, also after a restart. A pin makes it public.
// A legacy or public ticket proves nothing, and is forgotten at Close.
func (n *Node) OpenTicket(ctx context.Context, text string) (_ Share, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	defer call.End(&err)
	t, err := ticket.Parse(text)
	switch {
	case err != nil:
		return Share{}, err
	case t.Expired(time.Now()):
		err = fmt.Errorf("%w, on %s", ErrExpired, t.Expires.Local().Format(time.DateTime))
	case n.shares.Withdrawn(t.Secret):
		err = ErrWithdrawn
	case n.host == nil:
		err = ErrOffline
	default:
		err = n.receive(ctx, t)
	}
	if err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	return Share{Cid: t.Root, Name: t.Name, Size: t.Size, Folder: t.Folder, Expires: t.Expires}, nil
}

// receive has the holders of a ticket met from now on.
func (n *Node) receive(ctx context.Context, t ticket.Ticket) error {
	if err := n.checkNetwork(t.Network, t.Private, t.Internet); err != nil {
		return err
	}
	n.relays.Name(t.Peer.ID)
	n.routes.Learn(t.Peer)
	n.meetIssuer(t.Peer, t.Internet)
	return n.holders.Receive(ctx, t)
}

// Part is for a node that is about to close after a fetch by ticket. If other receivers still fetch from it, it calls
// stays, and returns when they have everything, or are gone, or ctx ends. It gives them as long as the node has run, up
// to a minute; or up to ten minutes if the issuer has left, since this node may be their only source.
func (n *Node) Part(ctx context.Context, root cid.Cid, stays func()) {
	if n.host == nil {
		return
	}
	ctx, unbind := n.life.Bind(ctx)
	defer unbind()
	n.holders.Part(ctx, root, stays)
}
