// Package nat implements NAT traversal with circuit relay v2 and hole punching (DCUtR). A host behind NAT keeps
// relay reservations at two relays; a peer dials it through one, and both then try to upgrade to a direct
// connection. On request the host also maps its ports on the router, by UPnP or NAT-PMP.
//
// Relay candidates come from connected peers, the DHT and the user. The package does not relay for other peers.
//
// Read watch.go first: its loop carries out the plans of the roster (relay_table.go), which decides where to
// reserve. punch.go runs the hole punches.
//
// Invariant: the host advertises a relay only while it holds a reservation there.
package nat

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Judge decides whether other peers can dial a host. libp2p gets the verdict, and by it the DHT is a server or a
// client. An open address says nothing about the other address family.
type Judge struct {
	Announced bool           // the operator has stated how it can be reached
	Stated    []ma.Multiaddr // the addresses that the operator has stated
	Confirmed []ma.Multiaddr // public addresses at which AutoNAT has reached it
	Refuted   []ma.Multiaddr // public addresses at which AutoNAT has failed
	Relays    []peer.ID      // at which it has a relay reservation
}

// Verdict returns the host's reachability. Without evidence it is unknown, which counts as reachable: a small
// network may have no peer that could test it.
func (j Judge) Verdict(own []ma.Multiaddr) network.Reachability {
	hasIP4 := slices.ContainsFunc(own, func(a ma.Multiaddr) bool { return a[0].Code() == ma.P_IP4 && !manet.IsIPLoopback(a) })
	switch {
	case j.Announced, j.OpenToIPv4(own):
		return network.ReachabilityPublic
	case len(j.Confirmed) > 0 && (!hasIP4 || len(j.Relays) == 0): // open to IPv6, and no NAT for IPv4 is known
		return network.ReachabilityPublic
	case len(j.Relays) > 0:
		return network.ReachabilityPrivate
	}
	return network.ReachabilityUnknown
}

// OpenToIPv4 reports whether a peer without IPv6 can dial the host. Only such a host needs no relay.
func (j Judge) OpenToIPv4(own []ma.Multiaddr) bool {
	open := func(a ma.Multiaddr) bool { return maddr.IsPublicIP4(a) && !ma.Contains(j.Refuted, a) }
	return slices.ContainsFunc(slices.Concat(j.Stated, j.Confirmed), OverIPv4) || slices.ContainsFunc(maddr.WithoutTwins(own), open)
}

// OverIPv4 reports whether an address can be dialled without IPv6. A name that states no family is taken to have both.
func OverIPv4(a ma.Multiaddr) bool {
	return len(a) > 0 && !slices.Contains([]int{ma.P_IP6, ma.P_IP6ZONE, ma.P_DNS6}, a[0].Code())
}
