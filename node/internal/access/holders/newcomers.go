package holders

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// newcomers are the peers that have connected during a fetch, and wait for its proof. The event bus waits for its
// subscribers, so these only add them here. A peer that leaves loses its place, so the host's connections bound the list.
type newcomers struct {
	connected func(peer.ID) bool
	added     chan struct{} // a token when waiting may not be empty

	mu      sync.Mutex // guards the following field
	waiting map[peer.ID]bool
}

func newNewcomers(connected func(peer.ID) bool) *newcomers {
	return &newcomers{connected: connected, added: make(chan struct{}, 1), waiting: make(map[peer.ID]bool)}
}

// add does not block.
func (n *newcomers) add(p peer.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.waiting, func(other peer.ID, _ bool) bool { return !n.connected(other) })
	n.waiting[p] = true
	notify.Send(n.added)
}

func (n *newcomers) take() []peer.ID {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer clear(n.waiting)
	return slices.Collect(maps.Keys(n.waiting))
}

// run passes each newcomer to prove, proofsMax at a time, until ctx ends. It waits for those calls.
func (n *newcomers) run(ctx context.Context, prove func(peer.ID)) {
	var proofs errgroup.Group
	proofs.SetLimit(proofsMax)
	for notify.Wait(ctx, n.added) {
		for _, p := range n.take() {
			proofs.Go(func() error { prove(p); return nil })
		}
	}
	_ = proofs.Wait() // none fails
}
