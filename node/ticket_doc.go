package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// DocShareOptions are the terms of a document's ticket. The zero value grants read access.
type DocShareOptions struct {
	// Role is the role that the ticket grants.
	Role commit.Role
	// Author, if not nil, gets the role at once. Otherwise the first peer to redeem the ticket does.
	Author *commit.Author
	// Internet makes the members meet through the public IPFS network, like ShareOptions.Internet.
	Internet bool
	// Card, if not nil, invites that device to a private document at once, even while the node is offline.
	Card *commit.Card
	// SamePerson confirms that Card is a further device of a member. It gets that person's role instead of Role.
	SamePerson bool
	// Revive gives Card its Role even if that restores edits which a cut has voided: see replica.Doc.Revive.
	Revive bool
}

// ShareDoc issues a ticket for a document, given by name or ID. Unlike replica.Doc.Share and Invite, it includes the
// network and waits for the node's addresses, as Ticket does.
func (n *Node) ShareDoc(ctx context.Context, doc string, o DocShareOptions) (t replica.Ticket, err error) {
	err = n.withDocs(ctx, "share document", func(ctx context.Context, docs *replica.Replica) error {
		d, err := docs.Open(ctx, doc)
		if err != nil {
			return err
		}
		grant := func() (replica.Ticket, error) { return o.grant(ctx, d) }
		if n.host == nil && o.Card != nil && !o.Internet {
			t, err = grant()
		} else {
			t, err = n.issue(ctx, d.ID(), o.Internet, grant)
		}
		return err
	})
	return t, err
}

func (o DocShareOptions) grant(ctx context.Context, d *replica.Doc) (replica.Ticket, error) {
	switch {
	case o.Card != nil && o.SamePerson:
		return d.AddDevice(ctx, *o.Card)
	case o.Card != nil && o.Revive:
		return d.Revive(ctx, *o.Card, max(o.Role, commit.Read))
	case o.Card != nil:
		return d.InviteCard(ctx, *o.Card, max(o.Role, commit.Read))
	case o.Author != nil:
		return d.Invite(ctx, *o.Author, o.Role)
	}
	return d.Share(ctx, o.Role)
}

// issue completes the ticket that grant makes for a document with the node's network and addresses.
func (n *Node) issue(ctx context.Context, doc commit.ID, internet bool, grant func() (replica.Ticket, error)) (t replica.Ticket, err error) {
	if n.host == nil {
		return t, fmt.Errorf("share %s: %w", doc, replica.ErrOffline)
	}
	if internet, err = n.wantsInternet(internet); err != nil {
		return t, fmt.Errorf("share %s: %w", doc, err)
	}
	undo, err := n.meetAbout(ctx, doc, peer.AddrInfo{}, internet)
	if err != nil {
		return t, fmt.Errorf("share %s: %w", doc, err)
	}
	if t, err = grant(); err != nil {
		undo()
		return t, err
	}
	t.Network, t.Private, t.Internet, t.Peer.Addrs = n.network, n.private, internet, n.routes.Await(ctx, internet)
	return t, nil
}

// JoinDoc joins a document, like replica.Replica.Join. It also finds the issuer of an internet ticket, and returns
// ErrNetwork for another network's ticket whose issuer is unreachable.
func (n *Node) JoinDoc(ctx context.Context, t replica.Ticket, name string) (d *replica.Doc, err error) {
	err = n.withDocs(ctx, "join document", func(ctx context.Context, docs *replica.Replica) error {
		return n.redeem(ctx, docs, t, func() (err error) { d, err = docs.Join(ctx, t, name); return err })
	})
	return d, err
}

// redeem calls join once the node can reach the peers of a ticket.
func (n *Node) redeem(ctx context.Context, docs *replica.Replica, t replica.Ticket, join func() error) error {
	if !docs.Online() || t.Doc == (commit.ID{}) {
		return join() // which refuses
	}
	n.relays.Name(t.Peer.ID)
	n.routes.Learn(t.Peer)
	if err := n.checkDocNetwork(ctx, t); err != nil {
		return fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	undo, err := n.meetAbout(ctx, t.Doc, t.Peer, t.Internet)
	if err != nil {
		return fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	n.meetMembers(t.Others, t.Internet)
	err = join()
	if err != nil && !holdsDoc(docs, t.Doc) { // a role that is pending still needs the issuer
		undo()
	}
	return err
}

// meetMembers prepares the node for dialling members of a document that the user has named.
func (n *Node) meetMembers(members []peer.AddrInfo, internet bool) {
	for _, p := range members {
		if n.host != nil && p.ID != "" {
			n.relays.Name(p.ID)
			n.meetIssuer(p, internet)
		}
	}
}

// foreignDialTime is how long the issuer of a document's ticket gets to answer from another network.
const foreignDialTime = 5 * time.Second

// checkDocNetwork lets a ticket of another network pass if its issuer answers, since documents sync over any connection.
func (n *Node) checkDocNetwork(ctx context.Context, t replica.Ticket) error {
	if t.Network == "" && !t.Internet {
		return nil
	}
	err := n.checkNetwork(t.Network, t.Private, t.Internet)
	if err == nil || t.Internet || t.Private != n.private {
		return err
	}
	dialing, cancel := redial.Within(ctx, n.host, t.Peer.ID, foreignDialTime)
	defer cancel()
	if redial.Connect(dialing, n.host, t.Peer) == nil || (t.Secret == nil && len(t.Others) > 0) { // any of those will do
		return nil
	}
	return cmp.Or(ctx.Err(), err)
}

func holdsDoc(docs *replica.Replica, id commit.ID) bool {
	return slices.ContainsFunc(append(docs.Docs(), docs.Indexes()...), func(d *replica.Doc) bool { return d.ID() == id })
}
