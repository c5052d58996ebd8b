package pause

import (
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Gater returns a gater that refuses all connections during a pause, and otherwise asks next.
func (g *Gate) Gater(next connmgr.ConnectionGater) connmgr.ConnectionGater { return gater{next, g} }

type gater struct {
	connmgr.ConnectionGater
	gate *Gate
}

// InterceptPeerDial precedes the lookup of DNS names.
func (g gater) InterceptPeerDial(p peer.ID) bool {
	return !g.gate.Paused() && g.ConnectionGater.InterceptPeerDial(p)
}

func (g gater) InterceptAccept(c network.ConnMultiaddrs) bool {
	return !g.gate.Paused() && g.ConnectionGater.InterceptAccept(c)
}

// InterceptUpgraded ends the handshakes that began before the pause.
func (g gater) InterceptUpgraded(c network.Conn) (bool, control.DisconnectReason) {
	if g.gate.Paused() {
		return false, 0
	}
	return g.ConnectionGater.InterceptUpgraded(c)
}
