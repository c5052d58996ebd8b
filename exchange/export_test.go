package exchange

import (
	"context"
	"math/rand/v2"

	"github.com/libp2p/go-libp2p/core/peer"
)

// SetSeed makes the random choices of the engine depend on seed. Call it before Run.
func (x *Exchange) SetSeed(seed uint64) { x.newSeed = rand.New(rand.NewPCG(seed, 0)).Uint64 }

// Rejoin restarts the swarm protocol with a peer, without a pause, as happens when a direct connection replaces a relayed one.
func (x *Exchange) Rejoin(ctx context.Context, p peer.ID) {
	x.post(ctx, func(ctx context.Context, d *driver) {
		d.interrupt(ctx, p)
		d.refresh(ctx, p)
	})
}

// WithUnsavedSizeMax sets how many bytes may await the store.
func (o Options) WithUnsavedSizeMax(size int64) Options {
	o.unsavedSizeMax = size
	return o
}

const WaitersMax = waitersMax
