package nat

import (
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Member is a protocol by which a relay knows the peers of its network. It is spoken, and says nothing.
func Member(network string) protocol.ID { return protocol.ID("/p2pnode/member/" + network) }

// Join has a host say that it is a member of a network, until leave.
func Join(h host.Host, name string) (leave func() error) {
	h.SetStreamHandler(Member(name), func(s network.Stream) { _ = s.Reset() })
	return func() error { h.RemoveStreamHandler(Member(name)); return nil }
}
