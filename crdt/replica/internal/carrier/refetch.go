package carrier

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/candidate"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// pullWhole requests a member's whole history, and yields its sections until take returns false.
func (x Source) pullWhole(ctx context.Context, take func(wire.Section) (more bool, err error)) error {
	st, err := x.doc.RequestOK(ctx, x.signer, x.from, wire.Request{Kind: wire.Pull})
	if err != nil {
		return err
	}
	defer st.Release()
	bundle := wire.NewBundleReader(st)
	defer bundle.Close()
	defer func() { x.doc.set.Counts.Bytes.Add(st.BytesRead) }()
	for more := true; more; {
		section, err := bundle.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			more, err = take(section)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refetch absorbs a member's whole history, and returns the number of new commits.
func (x Source) refetch(ctx context.Context) (int, error) {
	b := &candidate.Candidate{Blocks: stored.NewBlockCache(x.doc.set.Store)}
	b.Core = crdt.New(x.doc.stored.ID(), x.doc.set.Author, b.Blocks)
	err := x.pullWhole(ctx, func(s wire.Section) (_ bool, err error) {
		if s.Base != nil {
			b.Base = s.Base
			b.Core, err = crdt.Begin(x.doc.stored.ID(), *s.Base, x.doc.set.Author, b.Blocks)
			return true, err
		}
		b.Size += packer.SizeOf(s)
		if b.Size > archive.SizeMax {
			return false, fmt.Errorf("it has more than %d bytes: %w", archive.SizeMax, wire.ErrLimit)
		}
		return true, b.Apply(s.Blocks, s.Heads)
	})
	if err == nil && !b.IsProven() {
		err = wire.ErrMalformed
	}
	if err != nil {
		return 0, fmt.Errorf("fetch the history before the horizon: %w", err)
	}
	return candidate.Absorb(ctx, x.doc.stored, x.from, b)
}

// FetchBase returns the base with which a member's history begins, or nil.
func (d *Doc) FetchBase(ctx context.Context, from peer.ID) (base *crdt.Base, err error) {
	err = Source{doc: d, from: from}.pullWhole(ctx, func(s wire.Section) (bool, error) { base = s.Base; return false, nil })
	return base, err
}
