package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/node/internal/host/internet"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

// publicSide is the part of a Node through which the holders of internet tickets meet. It is zero when the node is
// offline.
type publicSide struct {
	border   *internet.Border
	internet *internet.Side
	topics   *internet.Documents
}

// openInternet prepares the public side, which contacts no peer until a ticket needs it. o are the options of the
// node's gossip.
func (n *Node) openInternet(ctx context.Context, bootstrap []string, o gossip.Options) error {
	peers, err := p2phost.ParseAddrs(bootstrap)
	if err != nil {
		return fmt.Errorf("read Options.InternetBootstrap: %w", err)
	}
	if !n.inPublicNetwork() {
		n.closers = append(n.closers, n.border.Attach(n.host, n.network, n.holders.Reconsider))
	}
	n.internet, err = internet.New(internet.Options{Host: n.host, Border: n.border, Relays: n.relays, Tickets: n.holders, State: n.state, Bootstrap: peers,
		Refuse: n.scores.Banned, OnFault: n.scores.Report, Logger: n.log, Forbidden: n.private})
	if err != nil {
		return err
	}
	if n.topics, err = internet.OpenDocuments(ctx, n.internet, n.gossip, o); err != nil {
		return err
	}
	n.background("border", n.border.Run)
	n.background("internet", n.internet.Run)
	n.background("internet gossip", n.topics.Run)
	return nil
}

// resumeInternet opens the border for the tickets of an earlier run, before any protocol runs.
func (n *Node) resumeInternet(ctx context.Context) {
	n.internet.Review()
	docs, err := n.Docs()
	if err != nil {
		return
	}
	if err := n.topics.Resume(ctx, append(docs.Docs(), docs.Indexes()...)); err != nil { // as on a full disk
		n.log.Warn("cannot remove forgotten documents from the public network", "err", err)
	}
}

// inPublicNetwork reports whether the node's own network is the public one, and not a private network of that name.
func (n *Node) inPublicNetwork() bool {
	public := func(p peer.AddrInfo) bool { return slices.ContainsFunc(p.Addrs, manet.IsPublicAddr) }
	return n.network == dht.NetworkPublic && (len(n.bootstrap) == 0 || slices.ContainsFunc(n.bootstrap, public))
}

// checkInternet refuses internet tickets on a node with a pre-shared key. The error is ErrNetwork.
func (n *Node) checkInternet() error {
	if n.private {
		return fmt.Errorf("%w: a node with a pre-shared key cannot use the public IPFS network", ErrNetwork)
	}
	return nil
}

// meetIssuer prepares an online node for dialling the issuer of a ticket. An ordinary ticket names a peer of the
// node's network; an internet ticket turns the public side on.
func (n *Node) meetIssuer(issuer peer.AddrInfo, internet bool) {
	if internet {
		n.internet.Meet(issuer)
	} else {
		n.border.Admit(issuer.ID)
	}
}

// meetAbout is meetIssuer for the ticket of a document, with a zero issuer for one of this node. An internet ticket
// keeps the document on the public side until it is forgotten, or until undo is called.
func (n *Node) meetAbout(ctx context.Context, doc commit.ID, issuer peer.AddrInfo, internet bool) (undo func(), err error) {
	if n.host == nil { // the documents report that
		return func() {}, nil
	}
	if issuer.ID != "" {
		n.meetIssuer(issuer, internet)
	}
	if !internet {
		return func() {}, nil
	}
	return n.topics.Add(ctx, doc)
}

// ticketAddrs returns the addresses that a ticket may name. An ordinary one leads to no public relay.
func (n *Node) ticketAddrs(internet bool) []ma.Multiaddr {
	if internet {
		return n.host.Addrs()
	}
	return n.border.Own(n.host.Addrs())
}
