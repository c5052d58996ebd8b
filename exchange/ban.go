package exchange

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange/swap"
)

// report passes a fault on.
func (x *Exchange) report(p peer.ID, f Fault) {
	x.log.Debug("peer misbehaves", "peer", p, "fault", string(f))
	if x.o.Judge != nil {
		x.o.Judge.Report(p, f)
	}
}

// ban has a peer kept away. If another decides, and lets it stay, all begins anew with it.
func (d *driver) ban(ctx context.Context, p peer.ID, span time.Duration) {
	if d.x.o.Ban == nil {
		d.x.ban(p, span)
		return
	}
	d.x.o.Ban(p)
	d.x.refreshSoon(ctx, p)
}

// ban keeps a peer away.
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

// gone forgets a peer that is kept away.
func (d *driver) gone(ctx context.Context, p peer.ID) {
	d.drop(p)
	d.leave(ctx, p)
	delete(d.bitswapPeers, p)
	d.step(ctx, swap.PeerDown{Peer: p})
}
