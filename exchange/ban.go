package exchange

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// ban ends the streams to a peer that the engine has forgotten. If Options.Ban lets it stay, it starts afresh.
func (d *driver) ban(ctx context.Context, p peer.ID) {
	if d.x.o.Ban == nil {
		d.x.ban(p, machine.BanTime)
	} else {
		d.x.o.Ban(p)
		d.postSoon(ctx, refresh{p})
	}
	d.closeBitswapPeer(p)
	d.closeSwarmPeer(p)
}

// ban disconnects a peer and refuses it for the duration d.
func (x *Exchange) ban(p peer.ID, d time.Duration) {
	x.log.Info("peer banned", "peer", p, "for", d)
	if x.banned.Add(p, time.Now().Add(d)) {
		x.log.Warn("too many banned peers: the oldest ban has ended", "limit", bannedMax)
	}
	x.spawn(func() { x.host.Network().ClosePeer(p) })
}

func (x *Exchange) isBanned(p peer.ID) bool {
	until, _ := x.banned.Peek(p)
	return time.Now().Before(until)
}
