// Package maddr classifies multiaddrs.
package maddr

import (
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Has reports whether an address includes a protocol, such as ma.P_TCP.
func Has(a ma.Multiaddr, code int) bool {
	_, err := a.ValueForProtocol(code)
	return err == nil
}

// IsQUIC reports whether an address uses QUIC.
func IsQUIC(a ma.Multiaddr) bool { return Has(a, ma.P_QUIC_V1) }

// IsPlainTCP reports whether an address is a host and a TCP port, with no protocol on top.
func IsPlainTCP(a ma.Multiaddr) bool { return len(a) == 2 && a[1].Code() == ma.P_TCP }

// IsPlainQUIC is IsPlainTCP for QUIC.
func IsPlainQUIC(a ma.Multiaddr) bool { return len(a) == 3 && IsQUIC(a) }

// IsRelayed reports whether an address leads through a relay.
func IsRelayed(a ma.Multiaddr) bool { return Has(a, ma.P_CIRCUIT) }

// RelayAddr returns the address of the relay that a leads through, or nil.
func RelayAddr(a ma.Multiaddr) ma.Multiaddr {
	relay, circuit := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	if len(circuit) == 0 {
		return nil
	}
	return relay
}

// RelayID returns the relay that an address leads through, or "".
func RelayID(a ma.Multiaddr) peer.ID {
	_, id := peer.SplitAddr(RelayAddr(a))
	return id
}

// IsPublicIP4 reports whether an address of this machine is one on the internet. With IPv6 that says
// nothing: homes have such addresses too, behind a router that refuses inbound connections.
func IsPublicIP4(a ma.Multiaddr) bool {
	return Has(a, ma.P_IP4) && manet.IsPublicAddr(a)
}
