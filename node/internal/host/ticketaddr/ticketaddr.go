// Package ticketaddr selects the addresses in a ticket and rates their reachability: public address, port mapping, relay,
// limited relay or LAN only. It waits for pending relay reservations and port mappings, and detects inbound peers
// whose hole punch failed.
//
// It makes no reservation and maps no port itself: node/internal/host/nat does.
//
// Invariant: a Route is derived from the addresses in the ticket, never from those that the node expects to have.
package ticketaddr

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// Route says from where a ticket works, and by which sort of address.
type Route struct {
	Works, By string
	Missing   string // the routes that were asked for and did not come, with their causes
}

// facts is a snapshot of a host's knowledge about its addresses.
type facts struct {
	open     []ma.Multiaddr // announced, confirmed, or public on an interface
	mapped   []ma.Multiaddr
	carriers []peer.ID // relays known to carry content, and not only hole punches
}

// judge returns the widest route among the addresses of a ticket. IPv4 decides, since many receivers have no IPv6.
func (f facts) judge(addrs []ma.Multiaddr) Route {
	public := ma.FilterAddrs(maddr.WithoutTwins(addrs), manet.IsPublicAddr)
	switch over4 := f.fromOutside(ma.FilterAddrs(public, nat.OverIPv4)); {
	case over4.Works != "":
		return over4
	case f.fromOutside(public).Works == ticket.Anywhere:
		return Route{Works: ticket.OverIPv6, By: ticket.ByOpenIPv6}
	case slices.ContainsFunc(public, isIP6):
		return Route{Works: ticket.ThisNetwork, By: ticket.ByIPv6}
	case slices.ContainsFunc(addrs, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) }):
		return Route{Works: ticket.ThisNetwork, By: ticket.ByPrivateAddress}
	}
	return Route{Works: ticket.ThisMachine, By: ticket.ByLoopback}
}

// fromOutside returns the widest route from the internet among public addresses, or the zero Route.
func (f facts) fromOutside(public []ma.Multiaddr) Route {
	relays := ticket.RelaysOf(public)
	has := func(list []ma.Multiaddr) bool {
		return slices.ContainsFunc(public, func(a ma.Multiaddr) bool { return slices.ContainsFunc(list, a.Equal) })
	}
	switch {
	case has(f.mapped):
		return Route{Works: ticket.Anywhere, By: ticket.ByMappedPort}
	case has(f.open):
		return Route{Works: ticket.Anywhere, By: ticket.ByPublicAddress}
	case slices.ContainsFunc(relays, func(r peer.AddrInfo) bool { return slices.Contains(f.carriers, r.ID) }):
		return Route{Works: ticket.Anywhere, By: ticket.ByRelay}
	case len(relays) > 0:
		return Route{Works: ticket.MostHomes, By: ticket.ByLimitedRelay}
	}
	return Route{}
}

func isIP6(a ma.Multiaddr) bool { return a[0].Code() == ma.P_IP6 }
