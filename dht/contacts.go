package dht

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// contacts lists the current and former peers of the routing table. A snapshot saves this list.
type contacts struct {
	mu     sync.Mutex // guards the following
	peers  []knownPeer
	old    map[peer.ID]bool // the peers loaded from the last run's snapshot
	forgot bool             // a peer was removed since the last snapshot
}

// set replaces the list with the peers of the last run.
func (c *contacts) set(peers []knownPeer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers, c.old = peers, make(map[peer.ID]bool, len(peers))
	for _, p := range peers {
		c.old[p.ID] = true
	}
}

// countOld returns how many of the peers were known to the last run.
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

// list returns all contacts, the most recently seen first.
func (c *contacts) list() []knownPeer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.peers)
}

// update merges the routing table's current peers into the list. It reads them under the lock, so that it cannot bring
// back a peer that has left the table and was then forgotten.
func (c *contacts) update(table func() []knownPeer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers = merge(table(), c.peers, time.Now())
}

// forget removes a peer, so that the next snapshot omits it.
func (c *contacts) forget(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.peers)
	c.peers = slices.DeleteFunc(c.peers, func(o knownPeer) bool { return o.ID == p })
	c.forgot = c.forgot || len(c.peers) < before
}

// takeForgot reports whether forget has removed a peer since the last call.
func (c *contacts) takeForgot() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.forgot = false }()
	return c.forgot
}
