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
	"github.com/p2pnode/p2pnode/internal/p2phost"
)

// DocShareOptions are the terms of a document's ticket. The zero value grants read access.
type DocShareOptions struct {
	// Role is the role that the ticket grants.
	Role commit.Role
	// Author, if not nil, gets the role at once. Otherwise the first peer to redeem the ticket does.
	Author *commit.Author
	// Internet makes the members meet through the public IPFS network, like ShareOptions.Internet.
	Internet bool
}

// ShareDoc issues a ticket for a document, given by name or ID. Unlike replica.Doc.Share and Invite, it includes the
// network and waits for the node's addresses, as Ticket does.
func (n *Node) ShareDoc(ctx context.Context, doc string, o DocShareOptions) (t replica.Ticket, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return t, fmt.Errorf("share document: %w", err)
	}
	defer call.End(&err)
	docs, err := n.Docs()
	if err != nil {
		return t, err
	}
	d, err := docs.Open(ctx, doc)
	if err != nil {
		return t, err
	}
	if n.host == nil {
		return t, fmt.Errorf("share %s: %w", d.ID(), replica.ErrOffline)
	}
	if o.Internet, err = n.wantsInternet(o.Internet); err != nil {
		return t, fmt.Errorf("share %s: %w", d.ID(), err)
	}
	undo, err := n.meetAbout(ctx, d.ID(), peer.AddrInfo{}, o.Internet)
	if err != nil {
		return t, fmt.Errorf("share %s: %w", d.ID(), err)
	}
	if o.Author != nil {
		t, err = d.Invite(ctx, *o.Author, o.Role)
	} else {
		t, err = d.Share(ctx, o.Role)
	}
	if err != nil {
		undo()
		return t, err
	}
	t.Network, t.Private, t.Internet, t.Peer.Addrs = n.network, n.private, o.Internet, n.routes.Await(ctx, o.Internet)
	return t, nil
}

// JoinDoc joins a document, like replica.Replica.Join. It also finds the issuer of an internet ticket, and returns
// ErrNetwork for another network's ticket whose issuer is unreachable.
func (n *Node) JoinDoc(ctx context.Context, t replica.Ticket, name string) (_ *replica.Doc, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return nil, fmt.Errorf("join document: %w", err)
	}
	defer call.End(&err)
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	if n.host == nil || t.Doc == (commit.ID{}) {
		return docs.Join(ctx, t, name) // which refuses
	}
	n.relays.Name(t.Peer.ID)
	n.routes.Learn(t.Peer)
	if err := n.checkDocNetwork(ctx, t); err != nil {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	undo, err := n.meetAbout(ctx, t.Doc, t.Peer, t.Internet)
	if err != nil {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	d, err := docs.Join(ctx, t, name)
	if err != nil && !holdsDoc(docs, t.Doc) { // a role that is pending still needs the issuer
		undo()
	}
	return d, err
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
	dialing, cancel := context.WithTimeout(ctx, foreignDialTime)
	defer cancel()
	if p2phost.Connect(dialing, n.host, t.Peer) == nil {
		return nil
	}
	return cmp.Or(ctx.Err(), err)
}

func holdsDoc(docs *replica.Replica, id commit.ID) bool {
	return slices.ContainsFunc(docs.Docs(), func(d *replica.Doc) bool { return d.ID() == id })
}
