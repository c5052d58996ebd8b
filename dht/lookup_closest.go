package dht

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// heard are the peers nearest to a key of whom a lookup has heard so far.
type heard struct {
	key keyspace.Key

	mu    sync.Mutex // guards peers
	peers []peer.ID
}

// listen returns a context for a lookup, which must end, and what is heard by that lookup.
func listen(ctx context.Context, key keyspace.Key) (context.Context, *heard) {
	ctx, events := routing.RegisterForQueryEvents(ctx)
	h := &heard{key: key}
	go func() {
		for e := range events {
			for _, p := range e.Responses {
				h.add(p.ID)
			}
		}
	}()
	return ctx, h
}

func (h *heard) add(p peer.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := keyspace.Of([]byte(p))
	i, known := slices.BinarySearchFunc(h.peers, key, func(o peer.ID, k keyspace.Key) int {
		return keyspace.CompareDistance(h.key, keyspace.Of([]byte(o)), k)
	})
	if !known && i < replicas {
		h.peers = slices.Insert(h.peers, i, p)
		h.peers = h.peers[:min(len(h.peers), replicas)]
	}
}

func (h *heard) list() []peer.ID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.peers)
}
