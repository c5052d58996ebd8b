package peerscore

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// gater refuses connections with banned peers, and leaves all other decisions to the embedded gater.
type gater struct {
	connmgr.ConnectionGater
	book *Book
}

// Gater returns a gater that refuses banned peers, and the peers that next refuses. next may be nil.
func (b *Book) Gater(next connmgr.ConnectionGater) (connmgr.ConnectionGater, error) {
	if next == nil {
		var err error
		if next, err = conngater.NewBasicConnectionGater(nil); err != nil {
			return nil, err
		}
	}
	return gater{next, b}, nil
}

// InterceptPeerDial implements connmgr.ConnectionGater, as do the others.
func (g gater) InterceptPeerDial(p peer.ID) bool {
	return !g.book.Banned(p) && g.ConnectionGater.InterceptPeerDial(p)
}

func (g gater) InterceptSecured(d network.Direction, p peer.ID, a network.ConnMultiaddrs) bool {
	return !g.book.Banned(p) && g.ConnectionGater.InterceptSecured(d, p, a)
}

// InterceptUpgraded is the first check of an inbound peer on a transport without a handshake of its own.
func (g gater) InterceptUpgraded(c network.Conn) (bool, control.DisconnectReason) {
	if g.book.Banned(c.RemotePeer()) {
		return false, 0
	}
	return g.ConnectionGater.InterceptUpgraded(c)
}

// Run disconnects banned peers and those passed to HangUp, until ctx ends, and calls onBanned for each banned one.
// It closes new connections with banned peers too: the host may have been made without the Gater, or the ban may
// have come during the handshake.
func (b *Book) Run(ctx context.Context, n network.Network, onBanned func(peer.ID)) {
	var closing sync.WaitGroup // closing waits for a peer that does not read
	defer closing.Wait()
	watch := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if b.Banned(c.RemotePeer()) {
			closing.Go(func() { _ = c.Close() }) // it ends in any case
		}
	}}
	n.Notify(watch)
	defer n.StopNotify(watch)
	for _, p := range n.Peers() { // peers that connected before Run
		if b.Banned(p) {
			closing.Go(func() { _ = n.ClosePeer(p) })
		}
	}
	for notify.Wait(ctx, b.news) {
		for _, p := range b.takeDisconnects() {
			if b.Banned(p) {
				onBanned(p)
			}
			closing.Go(func() { _ = n.ClosePeer(p) })
		}
	}
}
