package replica

import (
	"context"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// checkProof reports whether proof shows that the peer from knows the document's ID, and remembers it.
func (d *Doc) checkProof(from peer.ID, proof [32]byte) bool {
	if !proven.Verify(d.id, from, d.replica.o.Host.ID(), proof) {
		return false
	}
	d.proven.Add(from)
	return true
}

// mayLearn reports whether commit IDs may be sent to a peer: it has proven to know the document's ID,
// or its key has a role. Commits that a peer sends prove nothing, as it may have overheard them.
func (d *Doc) mayLearn(ctx context.Context, p peer.ID) bool {
	if d.proven.Has(p) {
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
