package exchange

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A SendObserver is called before a block of size bytes is written to a peer. The function
// it returns, unless nil, is called when the write has ended. Neither may block.
// The inner nodes that the swarm protocol sends ahead of a DAG's leaves are not observed.
type SendObserver func(to peer.ID, c cid.Cid, size int) (ended func())

// Observe makes the session call f for every block it receives from now on.
// f must not block or call the exchange.
func (s *Session) Observe(f func(from peer.ID, c cid.Cid, size int)) {
	s.x.mu.Lock()
	defer s.x.mu.Unlock()
	s.observer = f
}
