package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// candidate is a history from an archive, or from a peer who sent a base. It is verified in memory,
// apart from the document, which absorbs it afterwards.
type candidate struct {
	base    *crdt.Base // nil if the history is complete
	core    *crdt.Doc
	shelf   *shelf
	applied []block.Block
	signed  []crdt.Head // all that came with the commits
	size    int         // bytes received from a peer
}

// newCandidate starts from a peer's base. It returns nil if the base's horizon is here already, as
// the commits after it then apply to the document itself.
func (d *Doc) newCandidate(ctx context.Context, from peer.ID, base crdt.Base) (*candidate, error) {
	has, err := d.Has(ctx, base.At)
	if err != nil || has {
		return nil, err
	}
	b := &candidate{base: &base, shelf: newShelf(d.replica.store)}
	if b.core, err = crdt.Begin(d.id, base, d.replica.author, b.shelf); err != nil {
		d.replica.o.Judge.Report(from, FaultInvalid)
	}
	return b, err
}

// history returns the candidate as the store takes it.
func (b *candidate) history() (store.History, error) {
	heads, err := b.core.Heads()
	return store.History{Private: b.core.Private(), Base: b.base, Blocks: b.applied, Heads: heads, Excluded: len(b.applied) - b.core.Len()}, err
}

// relation is how a candidate's history lies to the local one.
type relation int

const (
	// overlapping histories share the start of one of them, so commits apply as usual.
	overlapping relation = iota
	// A newer candidate has a horizon that all local commits precede, or are excluded by.
	newer
	// An older candidate precedes the local horizon, or is excluded by it.
	older
	// A private candidate is apart if neither history can be merged with the other or replace it.
	apart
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

// absorb adds what the document lacks of a verified candidate, and returns the number of new commits.
// It decides in its turn, because several peers may send a base at once. After an error the document
// is unchanged.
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
	if err := d.enter(ctx); err != nil {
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
		return len(h.Blocks), d.replace(context.WithoutCancel(ctx), tip, h, how) // never half done
	}
	return 0, nil
}

// replace replaces the log that ends at old. The caller holds the turn.
func (d *Doc) replace(ctx context.Context, old store.Tip, h store.History, how relation) (err error) {
	r := d.replica
	if how == newer {
		err = d.rescueFromBase(ctx, h.Base)
	}
	if err == nil {
		err = r.store.Replace(ctx, d.id, old, h)
	}
	if err != nil {
		if d.private {
			d.fail(nil, err) // the next load repairs the index
		}
		return fmt.Errorf("restart %s from its base: %w", d.id, err)
	}
	if how == newer {
		r.log.Info("document history replaced by a compacted base", "doc", d.id, "horizon", h.Base.At, "before", old.Len(), "now", len(h.Blocks))
	} else {
		r.log.Warn("a commit has cancelled the document's horizon, and its history was fetched again", "doc", d.id, "before", old.Len(), "now", len(h.Blocks))
	}
	d.fail(nil, crdt.ErrBeforeHorizon)
	if _, err := d.load(ctx); err != nil { // the log is replaced all the same, and the next call loads it
		r.log.Warn("load document", "doc", d.id, "err", err)
	}
	d.mu.Lock()
	d.notify([]Delta{{}}) // look at everything
	d.mu.Unlock()
	d.sweepSoon()
	return nil
}

// saveCheckpoints stores the signatures that came with a large candidate.
func (d *Doc) saveCheckpoints(ctx context.Context, b *candidate) error {
	if packer.SizeOf(wire.Section{Blocks: b.applied}) < packer.SplitSize {
		return nil
	}
	if err := d.enter(ctx); err != nil { // the turn keeps out Forget
		return err
	}
	defer d.turn.Unlock()
	return d.replica.store.PutCheckpoints(ctx, d.id, slices.DeleteFunc(slices.Clone(b.signed), func(h crdt.Head) bool {
		author, ok := b.core.AuthorOf(h.ID)
		return !ok || !commit.Verify(author, d.id, h.ID, h.Signature)
	}))
}
