package exchange

import (
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// slowTime is how long a message must last to make its path busy, and how recent the bytes of a flowing path are.
const slowTime = time.Second

// firstRTT returns the round trip to a peer that has just come. Before any ping, only the handshake has shown it.
func (x *Exchange) firstRTT(p peer.ID) time.Duration {
	if rtt := x.host.Peerstore().LatencyEWMA(p); rtt > 0 {
		return rtt
	}
	return netpath.Of(x.host, p).RTT
}

// path estimates the path from a peer.
func (x *Exchange) path(p peer.ID) fetch.Path {
	e := netpath.Of(x.host, p)
	path := fetch.Path{Delay: e.Timeout(0), Flowing: e.HeardSince(time.Now().Add(-slowTime))}
	path.Alive = liveness.Of(x.host, p) == silence.Moving

	x.mu.Lock()
	defer x.mu.Unlock()
	if in := x.inbound[p]; in != nil && !in.cutOff {
		path.Busy = time.Since(in.slowEndedAt) < e.Timeout(2*slowTime)
		for _, began := range in.unfinished {
			path.Busy = path.Busy || time.Since(began) >= slowTime
		}
	}
	return path
}

// occupy records that a large message begins to arrive. The function it returns takes the result of the read.
func (r *inStream) occupy() (end func(error)) {
	x, began := r.x, time.Now()
	x.mu.Lock()
	defer x.mu.Unlock()
	r.unfinished[r] = began

	return func(err error) {
		x.mu.Lock()
		defer x.mu.Unlock()
		delete(r.unfinished, r)
		r.cutOff = errors.Is(err, errSlow)
		if err == nil && time.Since(began) >= slowTime {
			r.slowEndedAt = time.Now()
		}
	}
}
