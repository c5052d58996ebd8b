// Package proven checks a peer's proof that it knows a document's ID, and remembers the peers that have passed.
package proven

import (
	"crypto/subtle"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Verify reports whether proof, sent by the peer from to the peer self, shows that the sender knows the document's ID.
func Verify(doc commit.ID, from, self peer.ID, proof [32]byte) bool {
	want := wire.Proof(doc, from, self)
	return subtle.ConstantTimeCompare(proof[:], want[:]) == 1
}

// peersMax is how many peers a Set holds. A peer that is dropped sends its proof again.
const peersMax = 1024

// Set holds the peers that have proven to know a document's ID, or have issued a ticket for it. For a private document
// it holds the peers that may be asked although the local roster does not name them; it never admits an incoming
// request. The zero value is empty, and a Set is safe for concurrent use.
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
