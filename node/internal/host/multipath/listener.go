package multipath

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"

	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

// withLanes has a listener also yield the lanes that this host has dialled.
func (s *Service) withLanes(l transport.Listener) transport.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listening = true
	return patch.AcceptAlso(l, s.dialled)
}

// dialledLane is a lane that this host has dialled.
type dialledLane struct{ transport.CapableConn }

func (c *dialledLane) As(target any) bool {
	if lane, ok := target.(**dialledLane); ok {
		*lane = c
		return true
	}
	return c.CapableConn.As(target)
}

func dialledLaneOf(c network.Conn) (lane *dialledLane) {
	c.As(&lane)
	return lane
}

// Inbound reports whether the peer has dialled a connection. libp2p counts this host's own lanes as inbound too.
func Inbound(c network.Conn) bool {
	return c.Stat().Direction == network.DirInbound && dialledLaneOf(c) == nil
}
