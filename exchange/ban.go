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
	x.mu.Lock()
	if len(x.banned) >= bannedMax {
		for old, until := range x.banned {
			if len(x.banned) < bannedMax/2 && time.Now().Before(until) {
				break
			}
			delete(x.banned, old)
		}
	}
	x.banned[p] = time.Now().Add(d)
	x.mu.Unlock()
	x.spawn(func() { x.host.Network().ClosePeer(p) })
}

func (x *Exchange) isBanned(p peer.ID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	until, banned := x.banned[p]
	if banned && time.Now().After(until) {
		delete(x.banned, p)
		return false
	}
	return banned
}
