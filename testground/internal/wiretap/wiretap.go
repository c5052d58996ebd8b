// Package wiretap counts the messages of libp2p streams by protocol and type, from their bytes alone.
// The multistream-select header names the protocol, and messages are length-prefixed protobuf or
// frames of the swarm protocol.
//
// It reads only the fields that give a message's type, and validates nothing. It stops counting a
// stream that it cannot parse.
//
// Invariant: a tap buffers at most partMax bytes and a header, and never returns an error to the writer.
//
// Sources: the multistream-select, kad-dht, gossipsub, identify and bitswap specifications.
package wiretap

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// Count is how many messages of a type there were.
type Count struct {
	Protocol string `json:"protocol"`
	Type     string `json:"type"`
	Count    int64  `json:"count"`
}

type kind struct{ protocol, name string }

// Tap counts the messages on streams. It is safe for concurrent use.
type Tap struct {
	gossipsub, bitswap schema // shared by all streams

	mu     sync.Mutex // guards the following
	counts map[kind]int64
	sizes  map[string]int64 // by type
}

// New returns a tap that has counted nothing.
func New() *Tap {
	return &Tap{gossipsub: gossipsub(), bitswap: bitswap(), counts: make(map[kind]int64), sizes: make(map[string]int64)}
}

// Stream returns a writer for the bytes of one direction of a stream, from its first byte on. It is for one goroutine.
func (t *Tap) Stream() *Stream { return &Stream{tap: t} }

// Counts returns the counts, sorted by protocol and type.
func (t *Tap) Counts() []Count {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]Count, 0, len(t.counts))
	for k, n := range t.counts {
		list = append(list, Count{k.protocol, k.name, n})
	}
	slices.SortFunc(list, func(a, b Count) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Type, b.Type))
	})
	return list
}

func (t *Tap) add(protocol, name string, more int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[kind{protocol, name}] += more
}

// PartSizes returns the bytes of each type that is a part of a larger message, as those of gossipsub and bitswap are.
func (t *Tap) PartSizes() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.sizes)
}

func (t *Tap) addSize(name string, size int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizes[name] += int64(size)
}
