// Package maddr classifies multiaddrs.
package maddr

import (
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// IsRelayed reports whether an address leads through a relay.
func IsRelayed(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_CIRCUIT)
	return err == nil
}

// IsPublicIP4 reports whether an address of this machine is one on the internet. With IPv6 that says
// nothing: homes have such addresses too, behind a router that refuses inbound connections.
func IsPublicIP4(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_IP4)
	return err == nil && manet.IsPublicAddr(a)
}
