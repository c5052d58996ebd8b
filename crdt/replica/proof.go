package replica

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// provenMax is how many peers a document remembers as knowing its ID. One that is dropped proves it again.
const provenMax = 1024

// proven is the set of peers that have proven to know a document's ID, or have issued a ticket for it. Of a private
// document it holds those that may be asked although the roster here does not name them; it admits no request.
type proven struct {
	mu    sync.Mutex
	peers map[peer.ID]bool
}

func (s *proven) add(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers == nil {
		s.peers = make(map[peer.ID]bool)
	}
	if len(s.peers) == provenMax && !s.peers[p] {
		for other := range s.peers {
			delete(s.peers, other)
			break
		}
	}
	s.peers[p] = true
}

func (s *proven) remove(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.peers, p)
}

func (s *proven) has(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[p]
}

// checkProof reports whether proof shows that the peer from knows the document's ID, and remembers it.
func (d *Doc) checkProof(from peer.ID, proof [32]byte) bool {
	if !d.provesID(from, proof) {
		return false
	}
	d.proven.add(from)
	return true
}

// mayLearn reports whether commit IDs may be sent to a peer: it has proven to know the document's ID,
// or its key has a role. Commits that a peer sends prove nothing, as it may have overheard them.
func (d *Doc) mayLearn(ctx context.Context, p peer.ID) bool {
	if d.proven.has(p) {
		return true
	}
	author, err := roster.Device(p)
	if err != nil {
		return false
	}
	member, err := ask(ctx, d, func(s *state) bool { return s.core.Role(author) >= commit.Read })
	return err == nil && member
}

// authenticate is mayLearn, but it asks a peer for its proof if that is missing and the peer's
// build can answer.
func (d *Doc) authenticate(ctx context.Context, p peer.ID) (bool, error) {
	if d.private {
		return true, nil // request checks its membership
	}
	if known := d.mayLearn(ctx, p); known || d.replica.isLegacy(p) {
		return known, nil
	}
	st, err := d.requestOK(ctx, nil, p, wire.Request{Kind: wire.Hello})
	if err != nil {
		return false, err
	}
	defer st.Release()
	var proof [32]byte
	if _, err := io.ReadFull(st, proof[:]); err != nil {
		return false, fmt.Errorf("read proof of the document's ID: %w", err)
	}
	if !d.checkProof(p, proof) {
		d.replica.o.Judge.Report(p, FaultMalformed)
		return false, fmt.Errorf("check proof of the document's ID: %w", wire.ErrMalformed)
	}
	return true, nil
}

// answerHello sends this node's proof to a peer that has sent its own.
func (d *Doc) answerHello(st *stream.Stream, to peer.ID) error {
	proof := wire.Proof(d.id, d.replica.o.Host.ID(), to)
	_, err := st.Write(append([]byte{byte(wire.OK)}, proof[:]...))
	return err
}
