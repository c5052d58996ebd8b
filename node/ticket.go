package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
)

// Errors of tickets.
var (
	// ErrExpired means that a ticket has expired.
	ErrExpired = ticket.ErrExpired
	// ErrWithdrawn means a ticket that its issuer no longer accepts. A receiver learns of it when it fetches.
	ErrWithdrawn = ticket.ErrWithdrawn
	// ErrPaused means a ticket that its issuer has restored, and has not resumed yet: see [Node.ResumeShare].
	ErrPaused = ticket.ErrPaused
	// ErrNetwork means that a ticket is for another network.
	ErrNetwork = errors.New("the ticket is for another network")
)

// IssuedTicket describes a valid ticket of a share, without its secret.
type IssuedTicket struct {
	ID      string    `json:"id"` // for Withdraw
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Public  bool      `json:"public,omitempty"`
	Legacy  bool      `json:"legacy,omitempty"`

	Internet bool `json:"internet,omitempty"` // its holders meet through the public IPFS network
	Paused   bool `json:"paused,omitempty"`   // see Node.ResumeShare
}

// Ticket returns a share's newest ticket, with the node's current addresses. It waits up to 15 seconds for a pending
// relay reservation or port mapping. A ticket grants read access, so keep it out of logs. The error is ErrNotShared
// or ErrOffline.
func (n *Node) Ticket(ctx context.Context, root cid.Cid) (string, error) {
	return admitCall(ctx, n, "make ticket for "+root.String(), func(ctx context.Context) (string, error) {
		s, err := n.shares.Newest(ctx, root)
		if err == nil && n.host == nil {
			err = ErrOffline
		}
		if err != nil {
			return "", err
		}
		return n.ticketText(ctx, s), nil
	})
}

// TicketWithID is Ticket for any valid ticket of a share.
func (n adapterAPI) TicketWithID(ctx context.Context, root cid.Cid, id string) (string, error) {
	return admitCall(ctx, n.Node, "make ticket "+id, func(ctx context.Context) (string, error) {
		if n.host == nil {
			return "", ErrOffline
		}
		s, err := n.shares.Get(ctx, root)
		if err != nil {
			return "", err
		}

		for _, t := range s.Tickets {
			if t.Secret.ID() == id {
				s.Tickets = []share.Ticket{t}
				return n.ticketText(ctx, s), nil
			}
		}
		return "", ErrNotShared
	})
}

func (n *Node) ticketText(ctx context.Context, s share.Share) string {
	t := s.Ticket(s.Newest())
	t.Network, t.Private, t.Peer = n.network, n.private, peer.AddrInfo{ID: n.id, Addrs: n.routes.Await(ctx, t.Internet)}
	return t.String()
}

// Tickets lists a share's valid tickets, oldest first. The error is ErrNotShared if there are none.
func (n *Node) Tickets(ctx context.Context, root cid.Cid) ([]IssuedTicket, error) {
	return admitCall(ctx, n, "list tickets of "+root.String(), func(ctx context.Context) (list []IssuedTicket, err error) {
		s, err := n.shares.Get(ctx, root)
		if err != nil {
			return nil, err
		}
		for _, t := range s.Tickets {
			list = append(list, IssuedTicket{t.Secret.ID(), t.Name, t.Created, t.Expires, t.Public, t.Legacy, t.Internet, t.Paused})
		}
		return list, nil
	})
}

// Withdraw permanently revokes one of this node's tickets, given its text or ID, and returns its share's root.
// Revoking the last ticket ends the share, like Unshare. The error is ErrNotShared if there is no such ticket.
func (n *Node) Withdraw(ctx context.Context, textOrID string) (_ cid.Cid, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return cid.Undef, fmt.Errorf("withdraw ticket: %w", err)
	}
	defer call.End(&err)
	id, err := ticketID(textOrID)
	if err != nil {
		return cid.Undef, err
	}
	root, err := n.shares.Withdraw(ctx, id)
	if err != nil {
		return cid.Undef, fmt.Errorf("withdraw ticket %s: %w", id, err)
	}
	return root, nil
}

// ticketID returns the ID of a ticket that is given by its text or ID.
func ticketID(textOrID string) (string, error) {
	if ticket.IsID(textOrID) {
		return textOrID, nil
	}
	t, err := ticket.Parse(textOrID)
	return t.Secret.ID(), err
}

// OpenTicket accepts a ticket; read its content by the returned CID. The node exchanges that content only with peers
// that prove the same ticket, also after a restart. Only [Node.PinWithPrivate] makes it public. A legacy or public ticket involves no
// proof, and is forgotten at Close. The CID of a live ticket is that of [Node.Newest].
func (n *Node) OpenTicket(ctx context.Context, text string) (_ Share, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	defer call.End(&err)
	t, err := ticket.Parse(text)
	if err != nil {
		return Share{}, err
	}
	var newest holders.Version
	err = n.openTicket(ctx, t)
	if err == nil && t.Live {
		newest, err = n.holders.Newest(ctx, t)
	}
	if err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	return Share{Cid: cmp.Or(newest.Cid, t.Root), Name: t.Name, Size: t.Size, Folder: t.Folder, Expires: t.Expires, Version: newest.Cid}, nil
}

func (n *Node) openTicket(ctx context.Context, t ticket.Ticket) error {
	switch err := n.shares.Recall(ctx, t.Secret); {
	case err != nil:
		return err
	case t.Expired(time.Now()):
		return fmt.Errorf("%w, on %s", ErrExpired, t.Expires.Local().Format(time.DateTime))
	case n.shares.Withdrawn(t.Secret):
		return ErrWithdrawn
	case n.host == nil:
		return ErrOffline
	}
	return n.receive(ctx, t)
}

// receive stores a ticket, so that the node looks for its holders from now on.
func (n *Node) receive(ctx context.Context, t ticket.Ticket) error {
	if err := n.checkNetwork(t.Network, t.Private, t.Internet); err != nil {
		return err
	}
	n.relays.Name(t.Peer.ID)
	n.routes.Learn(t.Peer)
	n.meetIssuer(t.Peer, t.Internet)
	if !t.Proof {
		n.neighbours.Heard(t.Peer.ID, t.Root) // the ticket's author knows the root, and says that its issuer does
	}
	return n.holders.Receive(ctx, t)
}

// Part keeps seeding before Close, after a fetch by ticket. If other receivers still fetch from this node, it calls
// stays and returns when they finish or leave, or ctx ends. It waits as long as the node has run, up to a minute. If
// the issuer has left, this node may be their only source, and waits until they have taken nothing for a minute.
func (n *Node) Part(ctx context.Context, root cid.Cid, stays func()) {
	if n.host == nil {
		return
	}
	ctx, unbind := n.life.Bind(ctx)
	defer unbind()
	n.holders.Part(ctx, root, stays)
}
