// Package proven checks a peer's proof that it knows a document's ID, and remembers the peers that have passed.
package proven

import (
	"crypto/subtle"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Verify reports whether proof, sent by the peer from to the peer self, shows that the sender knows the document's ID.
func Verify(doc commit.ID, from, self peer.ID, proof [32]byte) bool {
	want := wire.Proof(doc, from, self)
	return subtle.ConstantTimeCompare(proof[:], want[:]) == 1
}

// peersMax is how many peers a document remembers as knowing its ID. One that is dropped proves it again.
const peersMax = 1024

// Set is the set of peers that have proven to know a document's ID, or have issued a ticket for it. Of a private
// document it holds those that may be asked although the roster here does not name them; it admits no request.
type Set struct {
	mu    sync.Mutex
	peers map[peer.ID]bool
}

// Add adds a peer. A full set drops an arbitrary other one.
func (s *Set) Add(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers == nil {
		s.peers = make(map[peer.ID]bool)
	}
	if len(s.peers) == peersMax && !s.peers[p] {
		for other := range s.peers {
			delete(s.peers, other)
			break
		}
	}
	s.peers[p] = true
}

// Remove removes a peer.
func (s *Set) Remove(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.peers, p)
}

// Has reports whether a peer is in the set.
func (s *Set) Has(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[p]
}
