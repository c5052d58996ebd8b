package addrfilter

import (
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Gater returns a gater that adds one rule to next: it neither dials nor accepts the list's addresses.
func (l List) Gater(next connmgr.ConnectionGater) connmgr.ConnectionGater { return gater{next, l} }

type gater struct {
	connmgr.ConnectionGater
	refused List
}

// InterceptAddrDial implements connmgr.ConnectionGater. libp2p has resolved names by now.
func (g gater) InterceptAddrDial(p peer.ID, a ma.Multiaddr) bool {
	return !g.refused.Has(a) && g.ConnectionGater.InterceptAddrDial(p, a)
}

// InterceptAccept implements connmgr.ConnectionGater.
func (g gater) InterceptAccept(c network.ConnMultiaddrs) bool {
	return !g.refused.Has(c.RemoteMultiaddr()) && g.ConnectionGater.InterceptAccept(c)
}

// InterceptSecured implements connmgr.ConnectionGater. WebRTC may settle on another address than the one that was accepted.
func (g gater) InterceptSecured(d network.Direction, p peer.ID, c network.ConnMultiaddrs) bool {
	return (d != network.DirInbound || !g.refused.Has(c.RemoteMultiaddr())) && g.ConnectionGater.InterceptSecured(d, p, c)
}

// HideListeners returns a host that seems not to listen on the list's addresses. It is for mDNS, which announces
// the listeners instead of the host's advertised addresses.
func (l List) HideListeners(h host.Host) host.Host {
	if l.IsEmpty() {
		return h
	}
	return hidingHost{h, l}
}

type hidingHost struct {
	host.Host
	hidden List
}

func (h hidingHost) Network() network.Network { return hidingNetwork{h.Host.Network(), h.hidden} }

type hidingNetwork struct {
	network.Network
	hidden List
}

func (n hidingNetwork) ListenAddresses() []ma.Multiaddr {
	addrs, _ := manet.ResolveUnspecifiedAddresses(n.Network.ListenAddresses(), nil) // after an error, none is announced
	return n.hidden.Omit(addrs)
}
