package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

// Route describes from where a ticket's issuer is reachable.
type Route struct {
	// Works is "anywhere", "most-homes", "over-ipv6", "this-network" or "this-machine".
	Works string `json:"works"`
	// By is the address that reaches furthest: "public-address", "mapped-port", "relay", "limited-relay",
	// "open-ipv6", "ipv6", "private-address" or "loopback".
	By string `json:"by"`
	// Missing lists the requested routes that the ticket lacks, each with its cause.
	Missing string `json:"missing,omitempty"`
}

// RouteOptions add ways for peers to reach a node.
type RouteOptions struct {
	// Via lists relays to hold a reservation with, as /ip4/ADDR/tcp/PORT/p2p/ID.
	Via []string
	// PortMapping asks the router for a port, as Options.PortMapping does.
	PortMapping bool
}

// routing is the part of a Node that finds the addresses of its tickets.
type routing struct {
	routes *ticketaddr.Planner // nil when the node is offline
	visits *ticketaddr.Visits
}

// runRoutes has the node plan its tickets' routes, and log the receivers that find none.
func (n *Node) runRoutes(o Options) {
	n.routes = ticketaddr.NewPlanner(ticketaddr.Options{Host: n.host, Relays: n.relays, Addrs: n.ticketAddrs, DefaultIPs: ticket.DefaultIPs,
		Announce: slices.Clone(o.Announce), Bootstrap: n.bootstrap, Public: n.inPublicNetwork()})
	n.background("visits", func(ctx context.Context) error {
		n.visits.Run(ctx, n.host.Network(), n.relays.PunchFailed, func(p peer.ID) {
			n.log.Warn("hole punching failed with a peer that connected through a limited relay, so it cannot fetch anything; "+ticketaddr.Advice,
				logs.EventKey, "no-path", "peer", p)
		})
		return nil
	})
}

// AddRoutes enables more routes until Close, and returns the route of a ticket issued now. A refused relay
// reservation is an error. A failed port mapping is not: Route.Missing gives the cause.
func (n *Node) AddRoutes(ctx context.Context, o RouteOptions) (_ Route, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return Route{}, fmt.Errorf("add routes: %w", err)
	}
	defer call.End(&err)
	if n.host == nil {
		return Route{}, fmt.Errorf("add routes: %w", ErrOffline)
	}
	relays, err := p2phost.ParseAddrs(o.Via)
	if err != nil {
		return Route{}, fmt.Errorf("use relay: %w", err)
	}
	for _, r := range relays {
		n.scores.Name(r.ID)
		if n.scores.Banned(r.ID) {
			return Route{}, fmt.Errorf("use relay %s: %w", r.ID, ErrBanned)
		}
	}
	if err := n.routes.Add(ctx, relays, o.PortMapping); err != nil {
		return Route{}, err
	}
	return Route(n.routes.Judge(n.routes.Addrs(false), false)), nil
}

// TicketRoute returns the route of a file or document ticket of this node, and the zero Route for any other text.
func (n *Node) TicketRoute(text string) Route {
	t, err := ticket.Parse(text)
	if err != nil {
		d, _ := ticket.ParseDoc(text) // names no issuer after an error
		t.Peer, t.Internet = d.Peer, d.Internet
	}
	if n.routes == nil || t.Peer.ID != n.id {
		return Route{}
	}
	return Route(n.routes.Judge(t.Peer.Addrs, t.Internet || n.inPublicNetwork()))
}

// wantsInternet applies the node's default to a ticket that is about to be issued.
func (n *Node) wantsInternet(asked bool) (bool, error) {
	if !asked && !n.internetDefault {
		return false, nil
	}
	return true, n.checkInternet()
}

// checkNetwork refuses a ticket whose issuer this node cannot meet.
func (n *Node) checkNetwork(name string, private, internet bool) error {
	switch {
	case internet:
		return n.checkInternet()
	case name != n.network:
		return fmt.Errorf("%w: %s, and this node is in %s", ErrNetwork, name, n.network)
	case private != n.private:
		return fmt.Errorf("%w: both networks are called %s, but only one has a pre-shared key", ErrNetwork, name)
	}
	return nil
}
