package patch

import (
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/peer"
)

// BeforeDial returns a gater that calls f at the start of each dial that next allows, before the peer's names are
// resolved. The gater is the only part of a host that libp2p tells of it.
func BeforeDial(next connmgr.ConnectionGater, f func(peer.ID)) connmgr.ConnectionGater {
	return dialHook{next, f}
}

type dialHook struct {
	connmgr.ConnectionGater
	dialling func(peer.ID)
}

// InterceptPeerDial implements connmgr.ConnectionGater.
func (h dialHook) InterceptPeerDial(p peer.ID) bool {
	if !h.ConnectionGater.InterceptPeerDial(p) {
		return false
	}
	h.dialling(p)
	return true
}
