package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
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

// absorb adds the commits of a verified candidate that the document lacks, and returns their number. It compares the
// histories while it holds the turn, because several peers may send a base at once. After an error the document is
// unchanged.
func (d *Doc) absorb(ctx context.Context, from peer.ID, b *candidate) (applied int, err error) {
	h, err := b.history()
	if err != nil {
		return 0, err
	}
	if h.Private != d.Private() {
		return 0, fmt.Errorf("the document was added with the other version; forget it and add it again: %w", crdt.ErrVersion)
	}
	if err := d.saveCheckpoints(ctx, b); err != nil {
		return 0, err
	}

	if err := d.takeTurn(ctx); err != nil {
		return 0, err
	}
	defer d.turn.Unlock()
	return d.version.absorbInTurn(ctx, from, b, h)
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

// lacks reports whether one of the heads is not applied.
func lacks(core *crdt.Doc, heads []crdt.Head) bool {
	return slices.ContainsFunc(heads, func(h crdt.Head) bool { return !core.Has(h.ID) })
}
