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
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// candidate is a history from an archive, or from a peer that sent a base. It is verified in memory, apart from the
// document, which absorbs it afterwards.
type candidate struct {
	base    *crdt.Base // nil if the history is complete
	core    *crdt.Doc
	blocks  *stored.BlockCache
	applied []block.Block
	signed  []crdt.Head // all signatures that came with the commits
	size    int         // bytes received from a peer
}

// newCandidate starts from a peer's base. It returns nil if the base's horizon is here already, as
// the commits after it then apply to the document itself.
func (d *Doc) newCandidate(ctx context.Context, from peer.ID, base crdt.Base) (*candidate, error) {
	has, err := d.stored.Has(ctx, base.At)
	if err != nil || has {
		return nil, err
	}
	b := &candidate{base: &base, blocks: stored.NewBlockCache(d.replica.store)}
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

	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return 0, err
	}
	defer turn.End()
	return d.version.absorbInTurn(ctx, turn, from, b, h)
}

// saveCheckpoints stores the signatures that came with a large candidate.
func (d *Doc) saveCheckpoints(ctx context.Context, b *candidate) error {
	if packer.SizeOf(wire.Section{Blocks: b.applied}) < packer.SplitSize {
		return nil
	}
	turn, err := d.stored.TakeTurn(ctx) // the turn keeps out Forget
	if err != nil {
		return err
	}
	defer turn.End()
	return d.replica.store.PutCheckpoints(ctx, d.id, slices.DeleteFunc(slices.Clone(b.signed), func(h crdt.Head) bool {
		author, ok := b.core.AuthorOf(h.ID)
		return !ok || !commit.Verify(author, d.id, h.ID, h.Signature)
	}))
}

// apply adds commits to a candidate. The error is the first rejection that has another cause than a horizon.
func (b *candidate) apply(blocks []block.Block, heads []crdt.Head) error {
	b.blocks.Keep(blocks...)
	report, err := b.core.Apply(blocks, heads)
	if rejected := stored.Invalid(report); err == nil && len(rejected) > 0 {
		err = rejected[0].Err
	}
	b.applied, b.signed = append(b.applied, report.Applied...), append(b.signed, heads...)
	return err
}
