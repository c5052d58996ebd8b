package pause

import (
	"errors"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

var errPaused = errors.New("networking is paused")

// Wrap returns the gater and the resource manager by which a host obeys the gate, given those that it would have had.
func (g *Gate) Wrap(next connmgr.ConnectionGater, limits network.ResourceManager) (connmgr.ConnectionGater, network.ResourceManager) {
	return gater{next, g}, resources{limits, g}
}

// resources refuses connections before their handshake. A gater sees one over QUIC only afterwards, so the peer would
// take its dial for a success, and repeat it without a backoff.
type resources struct {
	network.ResourceManager
	gate *Gate
}

func (r resources) OpenConnection(d network.Direction, usesFile bool, remote ma.Multiaddr) (network.ConnManagementScope, error) {
	if r.gate.Paused() {
		return nil, errPaused
	}
	return r.ResourceManager.OpenConnection(d, usesFile, remote)
}

type gater struct {
	connmgr.ConnectionGater
	gate *Gate
}

// InterceptPeerDial precedes the lookup of DNS names.
func (g gater) InterceptPeerDial(p peer.ID) bool {
	return !g.gate.Paused() && g.ConnectionGater.InterceptPeerDial(p)
}

// InterceptUpgraded ends the handshakes that began before the pause.
func (g gater) InterceptUpgraded(c network.Conn) (bool, control.DisconnectReason) {
	if g.gate.Paused() {
		return false, 0
	}
	return g.ConnectionGater.InterceptUpgraded(c)
}
