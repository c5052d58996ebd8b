package dht

import (
	"cmp"
	"context"
	"fmt"
	"sync"
)

// lookupsMax is how many lookups run at once; further callers wait for a slot.
const lookupsMax = 128

// gate admits lookups while the DHT runs. Closing it cancels the running lookups and waits for them, so that
// kad-dht is never used after it was closed.
type gate struct {
	slots chan struct{}

	mu     sync.Mutex // guards the following
	core   *core
	next   int
	inside map[int]context.CancelFunc
	left   *sync.Cond // signalled when a lookup ends
}

func newGate() gate {
	return gate{slots: make(chan struct{}, lookupsMax), inside: make(map[int]context.CancelFunc)}
}

func (g *gate) open(c *core) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.core = c
	g.left = sync.NewCond(&g.mu)
}

// enter waits for a slot. It returns a context that also ends when the DHT stops, and a function to
// call when the lookup is over.
func (g *gate) enter(ctx context.Context) (context.Context, *core, func(), error) {
	select {
	case g.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, nil, ctx.Err()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.core == nil {
		<-g.slots
		return nil, nil, nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: the DHT has stopped", ErrNoPeers))
	}
	ctx, cancel := context.WithCancel(ctx)
	id := g.next
	g.next++
	g.inside[id] = cancel
	return ctx, g.core, func() { g.leave(id, cancel) }, nil
}

func (g *gate) leave(id int, cancel context.CancelFunc) {
	cancel()
	<-g.slots
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.inside, id)
	g.left.Broadcast()
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.core = nil
	for _, cancel := range g.inside {
		cancel()
	}
	for len(g.inside) > 0 {
		g.left.Wait()
	}
}

// peek returns the running kad-dht, or nil, and the number of running lookups.
func (g *gate) peek() (*core, int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.core, len(g.inside)
}
