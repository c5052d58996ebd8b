package relayservice

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Occupy gives a peer n circuits that are never idle.
func (c *Service) Occupy(p peer.ID, n int) {
	for range n {
		c.circuits.add(&circuit{from: "other", to: p, held: 1}, time.Now())
	}
}

// Age has time pass for the open circuits.
func (c *Service) Age(d time.Duration) {
	c.circuits.mu.Lock()
	defer c.circuits.mu.Unlock()
	for _, o := range c.circuits.open {
		o.busy, o.size = o.busy.Add(-d), 0
	}
}

// At each limit a transfer stays, also one that the relay itself slows, and a circuit with only keep-alives goes.
func TestEviction(t *testing.T) {
	for name, c := range map[string]struct {
		limit int
		make  func(peer.ID) *circuit
	}{
		"to a peer":   {CircuitsPerPeer, func(p peer.ID) *circuit { return &circuit{from: p, to: "home"} }},
		"from a peer": {CircuitsPerPeer, func(p peer.ID) *circuit { return &circuit{from: "home", to: p} }},
		"in all":      {CircuitsMax, func(p peer.ID) *circuit { return &circuit{from: p, to: p + "'"} }},
	} {
		var table circuits
		now := time.Now()
		for i := range c.limit + 1 {
			if evicted, admitted := table.add(c.make(peer.ID(fmt.Sprint(i))), now); len(evicted) > 0 || admitted != (i < c.limit) {
				t.Fatalf("%s: circuit %d: admitted %t, evicted %v", name, i, admitted, evicted)
			}
		}
		now = now.Add(idleTime)
		for _, o := range table.open[:3] {
			table.hold(o)
		}
		busy, quiet := table.open[1], table.open[2]
		table.forward(busy, chunk, now)
		table.forward(quiet, 100, now)
		if evicted, admitted := table.add(c.make("late"), now); !admitted || !slices.Equal(evicted, []*circuit{quiet}) {
			t.Errorf("%s: admitted %t, evicted %v", name, admitted, evicted)
		}
	}
}
