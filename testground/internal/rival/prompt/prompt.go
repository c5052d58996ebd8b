// Package prompt lets kad-dht's reprovider close without hanging, and usually
// without waiting.
//
// Only the simulator's model of Kubo runs that reprovider.
//
// The reprovider sleeps after any router error, even that of being closed, while its Close
// waits for a mutex. That deadlocks in virtual time, which does not advance while a goroutine
// waits for a mutex.
//
// Invariant: after Settle returns, the reprovider has no reason to sleep.
package prompt

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// pause is how long the reprovider sleeps after an error of its router.
const pause = time.Second

// Lookups finds the peers that are closest to a key.
type Lookups interface {
	GetClosestPeers(ctx context.Context, key string) ([]peer.ID, error)
}

// Router is the router of one reprovider.
type Router struct {
	lookups Lookups

	mu       sync.Mutex // guards the following fields
	closing  bool
	failedAt time.Time // when the reprovider got its last error
}

// New returns a router that looks keys up with l.
func New(l Lookups) *Router { return &Router{lookups: l} }

// GetClosestPeers forwards to the Lookups. While the reprovider closes, it returns no peers and no error.
func (r *Router) GetClosestPeers(ctx context.Context, key string) ([]peer.ID, error) {
	if r.closes() {
		return nil, nil // the result is no longer read
	}
	peers, err := r.lookups.GetClosestPeers(ctx, key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closing || ctx.Err() != nil {
		return nil, nil
	}
	if err != nil {
		r.failedAt = time.Now()
	}
	return peers, err
}

func (r *Router) closes() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closing
}

// Settle returns when the reprovider may be closed: a second after its last error.
func (r *Router) Settle() {
	r.mu.Lock()
	r.closing = true
	wait := time.Until(r.failedAt.Add(pause))
	r.mu.Unlock()
	time.Sleep(wait)
}
