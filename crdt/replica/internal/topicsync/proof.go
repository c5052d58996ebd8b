package topicsync

import (
	"context"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// CheckProof reports whether proof shows that the peer from knows the document's ID, and remembers it.
func (d *Doc) CheckProof(from peer.ID, proof [32]byte) bool {
	if !proven.Verify(d.id, from, d.o.Host.ID(), proof) {
		return false
	}
	d.proven.Add(from)
	return true
}

// Trusts reports whether a peer has proven to know the document's ID.
func (d *Doc) Trusts(p peer.ID) bool { return d.proven.Has(p) }

// mayNameCommits reports whether commit IDs may be sent to a peer: it has proven to know the document's ID,
// or its key has a role. Commits that a peer sends prove nothing, as it may have overheard them.
func (d *Doc) mayNameCommits(ctx context.Context, p peer.ID) bool {
	if d.proven.Has(p) {
		return true
	}
	author, err := roster.Device(p)
	if err != nil {
		return false
	}
	member, err := read(ctx, d, func(core *crdt.Doc) bool { return core.Role(author) >= commit.Read })
	return err == nil && member
}

// Authenticate is mayNameCommits, but it asks the peer for a missing proof.
func (d *Doc) Authenticate(ctx context.Context, p peer.ID) (bool, error) {
	if d.mayNameCommits(ctx, p) {
		return true, nil
	}
	hello := wire.Request{Kind: wire.Hello, Topic: wire.Topic(d.id), Proof: wire.Proof(d.id, d.o.Host.ID(), p)}
	st, err := d.o.Hello(ctx, p, hello.Append(nil))
	if err != nil {
		return false, err
	}
	defer st.Release()
	var proof [32]byte
	if _, err := io.ReadFull(st, proof[:]); err != nil {
		return false, fmt.Errorf("read proof of the document's ID: %w", err)
	}
	if !d.CheckProof(p, proof) {
		d.o.OnFault(p, fault.DocMalformed)
		return false, fmt.Errorf("check proof of the document's ID: %w", wire.ErrMalformed)
	}
	return true, nil
}

// AnswerHello sends this node's proof to a peer that has sent its own.
func (d *Doc) AnswerHello(st *stream.Stream, to peer.ID) error {
	proof := wire.Proof(d.id, d.o.Host.ID(), to)
	_, err := st.Write(append([]byte{byte(wire.OK)}, proof[:]...))
	return err
}
