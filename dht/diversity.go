package dht

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// savedAddrHost is a host for kad-dht's diversity filter, which goes by the addresses of
// connections and refuses who has none: nobody of a table that was kept from the last run
// would get in again. Of those who are not connected it shows the address by which they are
// known. The filter itself has to be the stock one, or answers of others are not filtered.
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
	// One is enough, as of a connection. Private ones are the same everywhere.
	i := max(0, slices.IndexFunc(addrs, manet.IsPublicAddr))
	return []network.Conn{savedAddrConn{addr: addrs[i]}}
}

// savedAddrConn is a connection that was, of which only the far end is asked.
type savedAddrConn struct {
	network.Conn
	addr ma.Multiaddr
}

func (k savedAddrConn) RemoteMultiaddr() ma.Multiaddr { return k.addr }
