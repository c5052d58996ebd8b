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
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// candidate is a history from an archive, or from a peer that sent a base. It is verified in memory, apart from the
// document, which absorbs it afterwards.
type candidate struct {
	base    *crdt.Base // nil if the history is complete
	core    *crdt.Doc
	blocks  *blockCache
	applied []block.Block
	signed  []crdt.Head // all signatures that came with the commits
	size    int         // bytes received from a peer
}

// newCandidate starts from a peer's base. It returns nil if the base's horizon is here already, as
// the commits after it then apply to the document itself.
func (d *Doc) newCandidate(ctx context.Context, from peer.ID, base crdt.Base) (*candidate, error) {
	has, err := d.Has(ctx, base.At)
	if err != nil || has {
		return nil, err
	}
	b := &candidate{base: &base, blocks: newBlockCache(d.replica.store)}
	if b.core, err = crdt.Begin(d.id, base, d.replica.author, b.blocks); err != nil {
		d.replica.o.OnFault(from, fault.DocInvalid)
	}
	return b, err
}

// history returns the candidate in the form that the store takes.
func (b *candidate) history() (store.History, error) {
	heads, err := b.core.Heads()
	return store.History{Private: b.core.Private(), Base: b.base, Blocks: b.applied, Heads: heads, Excluded: len(b.applied) - b.core.Len()}, err
}

// relation describes a candidate's history relative to the local one.
type relation int

const (
	// overlapping histories share the start of one of them, so commits apply as usual.
	overlapping relation = iota
	// A newer candidate has a horizon that all local commits precede, or are excluded by.
	newer
	// An older candidate precedes the local horizon, or is excluded by it.
	older
	// A private candidate has diverged if neither history can be merged with the other or replace it.
	diverged
)

func (b *candidate) relationTo(local *crdt.Doc) relation {
	if b.base == nil || local.Has(b.base.At) {
		return overlapping
	}
	if origin, err := local.Origin(); err == nil && b.core.Has(origin.At) {
		return overlapping
	}
	if b.core.Outranks(local) {
		return newer
	}
	return older
}

// absorb adds the commits of a verified candidate that the document lacks, and returns their number. It compares the
// histories while it holds the turn, because several peers may send a base at once. After an error the document is
// unchanged.
func (d *Doc) absorb(ctx context.Context, from peer.ID, b *candidate) (applied int, err error) {
	h, err := b.history()
	if err != nil {
		return 0, err
	}
	if h.Private != d.private {
		return 0, fmt.Errorf("the document was added with the other version; forget it and add it again: %w", crdt.ErrVersion)
	}
	if err := d.saveCheckpoints(ctx, b); err != nil {
		return 0, err
	}

	if err := d.takeTurn(ctx); err != nil {
		return 0, err
	}
	defer d.turn.Unlock()
	if d.private {
		return d.absorbPrivate(ctx, from, b, h)
	}

	var how relation
	var tip store.Tip
	look := func(s *state) error { how, tip = b.relationTo(s.core), s.tip; return nil }
	if err := d.useInTurn(ctx, look); err != nil {
		return 0, err
	}
	switch how {
	case overlapping:
		report, err := d.integrate(ctx, from, h.Blocks, h.Heads)
		return len(report.Applied), err
	case newer:
		return len(h.Blocks), d.replace(context.WithoutCancel(ctx), tip, h, how) // a cancellation must not leave it half done
	}
	return 0, nil
}

// replace swaps the log that ends at old for the history h, and reloads the document. The caller holds the turn.
func (d *Doc) replace(ctx context.Context, old store.Tip, h store.History, how relation) (err error) {
	r := d.replica
	// A newer base drops the local commits, so first save any work that it may lack, and record which commits go.
	if how == newer {
		err = d.rescueFromBase(ctx, h.Base)
	}
	if how == newer && err == nil {
		err = d.recordReplaced(ctx, old)
	}
	if err == nil {
		err = r.store.Replace(ctx, d.id, old, h)
	}
	if err != nil {
		if d.private {
			d.fail(nil, err) // the next load repairs the store's index of commits
		}
		return fmt.Errorf("restart %s from its base: %w", d.id, err)
	}

	if how == newer {
		r.log.Info("document history replaced by a compacted base", "doc", d.id, "horizon", h.Base.At, "before", old.Len(), "now", len(h.Blocks))
	} else {
		r.log.Warn("a commit has cancelled the document's horizon, and its history was fetched again", "doc", d.id, "before", old.Len(), "now", len(h.Blocks))
	}

	// The state in memory belongs to the old log.
	d.fail(nil, crdt.ErrBeforeHorizon)
	if _, err := d.load(ctx); err != nil { // the log is replaced all the same, and the next call loads it
		r.log.Warn("load document", "doc", d.id, "err", err)
	}

	d.mu.Lock()
	d.notify([]Delta{{}}) // a delta without a path: anything may have changed
	d.mu.Unlock()
	d.sweepSoon()
	return nil
}

// recordReplaced records the commits of the log that ends at t as dropped, before a newer base replaces them.
func (d *Doc) recordReplaced(ctx context.Context, t store.Tip) error {
	var ids []commit.ID
	err := d.replica.store.Read(ctx, d.id, t.First, t.End, func(b block.Block) error {
		id, _ := commit.IDOf(b.Cid())
		ids = append(ids, id)
		return nil
	})
	if err != nil && !errors.Is(err, ErrDamaged) { // the base may still replace a damaged log
		return err
	}
	return d.replica.dropped.Add(ctx, d.id, ids)
}

// saveCheckpoints stores the signatures that came with a large candidate.
func (d *Doc) saveCheckpoints(ctx context.Context, b *candidate) error {
	if packer.SizeOf(wire.Section{Blocks: b.applied}) < packer.SplitSize {
		return nil
	}
	if err := d.takeTurn(ctx); err != nil { // the turn keeps out Forget
		return err
	}
	defer d.turn.Unlock()
	return d.replica.store.PutCheckpoints(ctx, d.id, slices.DeleteFunc(slices.Clone(b.signed), func(h crdt.Head) bool {
		author, ok := b.core.AuthorOf(h.ID)
		return !ok || !commit.Verify(author, d.id, h.ID, h.Signature)
	}))
}

// A horizon of a private document excludes no commit. If a commit arrives that needs compacted history, the replica
// fetches that history again from the member that has merged the commit.

// errDiverged means that two histories of a private document cannot be merged.
var errDiverged = fmt.Errorf("the two histories have split before a compaction, and their members differ; "+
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
	defer func() { d.replica.counts.Bytes.Add(st.BytesRead) }()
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
	b := &candidate{blocks: newBlockCache(d.replica.store)}
	b.core = crdt.New(d.id, d.replica.author, b.blocks)
	err := d.pullWhole(ctx, signer, from, func(s wire.Section) (_ bool, err error) {
		if s.Base != nil {
			b.base = s.Base
			b.core, err = crdt.Begin(d.id, *s.Base, d.replica.author, b.blocks)
			return true, err
		}
		b.size += packer.SizeOf(s)
		if b.size > archive.SizeMax {
			return false, fmt.Errorf("it has more than %d bytes: %w", archive.SizeMax, wire.ErrLimit)
		}
		return true, b.apply(s.Blocks, s.Heads)
	})
	if err == nil && !b.isProven() {
		err = wire.ErrMalformed
	}
	if err != nil {
		return 0, fmt.Errorf("fetch the history before the horizon: %w", err)
	}
	return d.absorb(ctx, from, b)
}

// apply adds commits to a candidate. The error is the first rejection that has another cause than a horizon.
func (b *candidate) apply(blocks []block.Block, heads []crdt.Head) error {
	b.blocks.keep(blocks...)
	report, err := b.core.Apply(blocks, heads)
	if rejected := invalid(report); err == nil && len(rejected) > 0 {
		err = rejected[0].Err
	}
	b.applied, b.signed = append(b.applied, report.Applied...), append(b.signed, heads...)
	return err
}

// isProven reports whether the candidate has commits, and they prove its base if it has one.
func (b *candidate) isProven() bool {
	return b.core.Len() > 0 && (b.base == nil || b.core.Proven())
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
	case diverged:
		return 0, errDiverged
	case overlapping:
		report, err := d.integrate(ctx, from, h.Blocks, h.Heads)
		if applied = len(report.Applied); err != nil {
			return applied, err
		}
	}

	// Overlapping histories usually merge above. The candidate's heads are stranded if they need commits that were
	// compacted here and that the candidate still has. Its history, with the local commits added, then replaces the
	// log.
	var tip store.Tip
	stranded := false
	err = d.useInTurn(ctx, func(s *state) error {
		tip, stranded = s.tip, lacks(s.core, h.Heads) && startsIn(s.core, b.core)
		return nil
	})
	if err != nil {
		return applied, err
	}
	if how == overlapping {
		if !stranded {
			return applied, nil
		}
		if h, err = d.withLocal(ctx, b, tip); err != nil {
			return applied, err
		}
	}

	// A keeper charges the whole new history to the owner's quota before it stores it.
	size := store.SizeOf(h.Blocks)
	if h.Base != nil {
		size += uint64(len(h.Base.Bytes))
	}
	if err := d.replica.keeperServer.Charge(handle{d}, from, size); err != nil {
		return applied, err
	}
	return len(h.Blocks), d.replace(context.WithoutCancel(ctx), tip, h, how) // a cancellation must not leave it half done
}

// withLocal returns the candidate's history with the commits of the local log, which ends at tip.
func (d *Doc) withLocal(ctx context.Context, b *candidate, tip store.Tip) (store.History, error) {
	var blocks []block.Block
	err := d.replica.store.Read(ctx, d.id, tip.First, tip.End, func(c block.Block) error { blocks = append(blocks, c); return nil })
	if err == nil {
		err = b.apply(blocks, tip.Heads)
	}
	if err == nil && lacks(b.core, tip.Heads) {
		err = errDiverged
	}
	if err != nil {
		return store.History{}, fmt.Errorf("merge the history before the horizon: %w", err)
	}
	checkpoints, err := packer.Checkpoints(ctx, d.replica.store, d.id, b.core) // the signatures in the marks would be lost with the local log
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
	bothComplete := b.base == nil && !local.Compacted()
	switch {
	case bothComplete, startsIn(b.core, local), startsIn(local, b.core):
		return overlapping
	case b.core.Supersedes(local):
		return newer
	case slices.ContainsFunc(b.core.LatestAmendments(), func(id commit.ID) bool { return !local.HasAmendment(id) }), b.core.Outranks(local):
		return diverged
	}
	return older
}
