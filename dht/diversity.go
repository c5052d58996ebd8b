package dht

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// savedAddrHost is the host given to kad-dht's IP diversity filter. The filter reads the addresses of a peer's
// connections and rejects a peer without any, so it would reject the whole saved routing table. For a disconnected
// peer this host shows a stand-in connection with a known address. The filter itself must be the stock one, or
// kad-dht does not apply it to other peers' answers.
type savedAddrHost struct{ host.Host }

func (h savedAddrHost) Network() network.Network { return savedAddrNetwork{h.Host.Network()} }

type savedAddrNetwork struct{ network.Network }

func (n savedAddrNetwork) ConnsToPeer(p peer.ID) []network.Conn {
	if conns := n.Network.ConnsToPeer(p); len(conns) > 0 {
		return conns
	}
	addrs := n.Peerstore().Addrs(p)
	if len(addrs) == 0 {
		return nil
	}
	// A connection has one address. Prefer a public one, as private ones are the same everywhere.
	i := max(0, slices.IndexFunc(addrs, manet.IsPublicAddr))
	return []network.Conn{savedAddrConn{addr: addrs[i]}}
}

// savedAddrConn stands in for a connection. Only RemoteMultiaddr may be called.
type savedAddrConn struct {
	network.Conn
	addr ma.Multiaddr
}

func (k savedAddrConn) RemoteMultiaddr() ma.Multiaddr { return k.addr }
