package dht

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// contacts are the peers that are in the table, and those that were: what a snapshot keeps.
type contacts struct {
	mu     sync.Mutex // guards the following
	peers  []knownPeer
	old    map[peer.ID]bool // those of the last run
	forgot bool             // somebody since the last snapshot
}

// set replaces all by those of the last run.
func (c *contacts) set(peers []knownPeer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers, c.old = peers, make(map[peer.ID]bool, len(peers))
	for _, p := range peers {
		c.old[p.ID] = true
	}
}

// countOld counts those who were known to the last run.
func (c *contacts) countOld(peers []peer.ID) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range peers {
		if c.old[p] {
			n++
		}
	}
	return n
}

// list returns all, those seen last first.
func (c *contacts) list() []knownPeer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.peers)
}

// update notes who is in the table now.
func (c *contacts) update(table []knownPeer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers = merge(table, c.peers, time.Now())
}

// forget is as if p had never been there.
func (c *contacts) forget(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.peers)
	c.peers = slices.DeleteFunc(c.peers, func(o knownPeer) bool { return o.ID == p })
	c.forgot = c.forgot || len(c.peers) < before
}

// takeForgot tells whether somebody was forgotten since it was last called.
func (c *contacts) takeForgot() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.forgot = false }()
	return c.forgot
}
