package exchange

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Prefer sets whether a peer is asked for missing content before the other connected peers. The peer loses that place
// by its faults, and among the peers that have the content, the fastest still deliver it.
func (x *Exchange) Prefer(p peer.ID, preferred bool) {
	x.mu.Lock()
	if preferred {
		x.preferred[p] = true
	} else {
		delete(x.preferred, p)
	}
	x.mu.Unlock()

	if x.started.Load() { // otherwise the engine knows no peer yet
		x.spawn(func() { x.post(context.Background(), refresh{p}) })
	}
}

func (x *Exchange) prefers(p peer.ID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.preferred[p]
}
