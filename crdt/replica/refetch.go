package replica

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// A horizon of a private document excludes no commit. If one arrives that needs compacted history, the replica
// fetches that history again from the member who has merged the commit.

// errApart means that two histories of a private document cannot be merged.
var errApart = fmt.Errorf("the two histories have split before a compaction, and their members differ; "+
	"on the node with the old backup, fork the document to keep its content, forget it, and join again: %w", crdt.ErrBeforeHorizon)

// pullWhole requests a member's whole history, and yields its sections until take returns false.
func (d *Doc) pullWhole(ctx context.Context, signer ed25519.PrivateKey, from peer.ID, take func(wire.Section) (more bool, err error)) error {
	st, err := d.requestOK(ctx, signer, from, wire.Request{Kind: wire.Pull})
	if err != nil {
		return err
	}
	defer st.Release()
	bundle := wire.NewBundleReader(st)
	defer bundle.Close()
	defer func() { d.replica.counts.bytes.Add(st.BytesRead) }()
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
func (d *Doc) refetch(ctx context.Context, signer ed25519.PrivateKey, from peer.ID) (int, error) {
	b := &candidate{shelf: newShelf(d.replica.store)}
	b.core = crdt.New(d.id, d.replica.author, b.shelf)
	err := d.pullWhole(ctx, signer, from, func(s wire.Section) (_ bool, err error) {
		if s.Base != nil {
			b.base = s.Base
			b.core, err = crdt.Begin(d.id, *s.Base, d.replica.author, b.shelf)
			return true, err
		}
		if b.size += packer.SizeOf(s); b.size > archive.SizeMax {
			return false, fmt.Errorf("it has more than %d bytes: %w", archive.SizeMax, wire.ErrLimit)
		}
		return true, b.apply(s.Blocks, s.Heads)
	})
	if err == nil && (b.core.Len() == 0 || b.base != nil && !b.core.Proven()) {
		err = wire.ErrMalformed
	}
	if err != nil {
		return 0, fmt.Errorf("fetch the history before the horizon: %w", err)
	}
	return d.absorb(ctx, from, b)
}

// apply adds commits to a candidate. The error is the first rejection that has another cause than a horizon.
func (b *candidate) apply(blocks []block.Block, heads []crdt.Head) error {
	b.shelf.keep(blocks...)
	report, err := b.core.Apply(blocks, heads)
	if rejected := invalid(report); err == nil && len(rejected) > 0 {
		err = rejected[0].Err
	}
	b.applied, b.signed = append(b.applied, report.Applied...), append(b.signed, heads...)
	return err
}

// lacks reports whether one of the heads is not applied.
func lacks(core *crdt.Doc, heads []crdt.Head) bool {
	return slices.ContainsFunc(heads, func(h crdt.Head) bool { return !core.Has(h.ID) })
}

// absorbPrivate is absorb for a private document. The caller holds the turn.
func (d *Doc) absorbPrivate(ctx context.Context, from peer.ID, b *candidate, h store.History) (applied int, err error) {
	var how relation
	look := func(s *state) error { how = b.relationToPrivate(s.core); return nil }
	if err := d.useInTurn(ctx, look); err != nil {
		return 0, err
	}
	switch how {
	case older:
		return 0, nil
	case apart:
		return 0, errApart
	case overlapping:
		report, err := d.integrate(ctx, from, h.Blocks, h.Heads)
		if applied = len(report.Applied); err != nil {
			return applied, err
		}
	}
	var tip store.Tip
	stranded := false
	err = d.useInTurn(ctx, func(s *state) error {
		tip, stranded = s.tip, lacks(s.core, h.Heads) && startsIn(s.core, b.core)
		return nil
	})
	if err != nil || how == overlapping && !stranded {
		return applied, err
	}
	if how == overlapping {
		if h, err = d.withLocal(ctx, b, tip); err != nil {
			return applied, err
		}
	}
	size := store.SizeOf(h.Blocks)
	if h.Base != nil {
		size += uint64(len(h.Base.Bytes))
	}
	if err := d.replica.keeper.Charge(handle{d}, from, size); err != nil {
		return applied, err
	}
	return len(h.Blocks), d.replace(context.WithoutCancel(ctx), tip, h, how) // never half done
}

// withLocal returns the candidate's history with the commits of the local log, which ends at tip.
func (d *Doc) withLocal(ctx context.Context, b *candidate, tip store.Tip) (store.History, error) {
	var blocks []block.Block
	err := d.replica.store.Read(ctx, d.id, tip.First, tip.End, func(c block.Block) error { blocks = append(blocks, c); return nil })
	if err == nil {
		err = b.apply(blocks, tip.Heads)
	}
	if err == nil && lacks(b.core, tip.Heads) {
		err = errApart
	}
	if err != nil {
		return store.History{}, fmt.Errorf("merge the history before the horizon: %w", err)
	}
	checkpoints, err := packer.Checkpoints(ctx, d.replica.store, d.id, b.core) // the marks go with the local log
	if err := errors.Join(err, d.replica.store.PutCheckpoints(ctx, d.id, checkpoints)); err != nil {
		return store.History{}, err
	}
	return b.history()
}

// startsIn reports whether o has the commit with which a history begins.
func startsIn(history, o *crdt.Doc) bool {
	if !history.Compacted() {
		return o.Has(history.ID())
	}
	origin, err := history.Origin()
	return err == nil && o.Has(origin.At)
}

func (b *candidate) relationToPrivate(local *crdt.Doc) relation {
	switch {
	case b.base == nil && !local.Compacted() || startsIn(b.core, local) || startsIn(local, b.core):
		return overlapping
	case b.core.Supersedes(local):
		return newer
	case slices.ContainsFunc(b.core.LatestAmendments(), func(id commit.ID) bool { return !local.HasAmendment(id) }), b.core.Outranks(local):
		return apart
	}
	return older
}
