// Package candidate verifies a history that may begin at another horizon than a stored document does, and then merges it
// or lets it replace the log. private.go and public.go compare the two histories for each version of documents.
//
// Invariant: nothing of a candidate reaches the document before its base is proven.
package candidate

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Candidate is a history from an archive, or from a peer that sent a base. It is verified in memory, apart from the
// document, which absorbs it afterwards.
type Candidate struct {
	Base    *crdt.Base // nil if the history is complete
	Core    *crdt.Doc
	Blocks  *stored.BlockCache
	Applied []block.Block
	Signed  []crdt.Head // all signatures that came with the commits
	Size    int         // bytes received from a peer
}

// FromBase starts from a peer's base. It returns nil if the base's horizon is here already, as
// the commits after it then apply to the document itself.
func FromBase(ctx context.Context, d *stored.Doc, from peer.ID, base crdt.Base) (*Candidate, error) {
	has, err := d.Has(ctx, base.At)
	if err != nil || has {
		return nil, err
	}
	b := &Candidate{Base: &base, Blocks: stored.NewBlockCache(d.Set().Store)}
	if b.Core, err = crdt.Begin(d.ID(), base, d.Set().Author, b.Blocks); err != nil {
		d.Set().OnFault(from, fault.DocInvalid)
	}
	return b, err
}

// History returns the candidate in the form that the store takes.
func (b *Candidate) History() (store.History, error) {
	heads, err := b.Core.Heads()
	return store.History{Private: b.Core.Private(), Base: b.Base, Blocks: b.Applied, Heads: heads, Excluded: len(b.Applied) - b.Core.Len()}, err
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

// Absorb adds the commits of a verified candidate that the document lacks, and returns their number. It compares the
// histories while it holds the turn, because several peers may send a base at once. After an error the document is
// unchanged.
func Absorb(ctx context.Context, d *stored.Doc, from peer.ID, b *Candidate) (applied int, err error) {
	h, err := b.History()
	if err != nil {
		return 0, err
	}
	if h.Private != d.Private() {
		return 0, fmt.Errorf("the document was added with the other version; forget it and add it again: %w", crdt.ErrVersion)
	}
	if err := SaveCheckpoints(ctx, d, b); err != nil {
		return 0, err
	}

	turn, err := d.TakeTurn(ctx)
	if err != nil {
		return 0, err
	}
	defer turn.End()
	if h.Private {
		return absorbPrivate(ctx, turn, from, b, h)
	}
	return absorbPublic(ctx, turn, from, b, h)
}

// SaveCheckpoints stores the signatures that came with a large candidate.
func SaveCheckpoints(ctx context.Context, d *stored.Doc, b *Candidate) error {
	if packer.SizeOf(wire.Section{Blocks: b.Applied}) < packer.SplitSize {
		return nil
	}
	turn, err := d.TakeTurn(ctx) // the turn keeps out Forget
	if err != nil {
		return err
	}
	defer turn.End()
	return d.Set().Store.PutCheckpoints(ctx, d.ID(), slices.DeleteFunc(slices.Clone(b.Signed), func(h crdt.Head) bool {
		author, ok := b.Core.AuthorOf(h.ID)
		return !ok || !commit.Verify(author, d.ID(), h.ID, h.Signature)
	}))
}

// Apply adds commits to a candidate. The error is the first rejection that has another cause than a horizon.
func (b *Candidate) Apply(blocks []block.Block, heads []crdt.Head) error {
	b.Blocks.Keep(blocks...)
	report, err := b.Core.Apply(blocks, heads)
	if rejected := stored.Invalid(report); err == nil && len(rejected) > 0 {
		err = rejected[0].Err
	}
	b.Applied, b.Signed = append(b.Applied, report.Applied...), append(b.Signed, heads...)
	return err
}

// FromArchive applies an archive to an empty document, which checks that it is whole and authentic.
func FromArchive(set *stored.Set, a *archive.Archive) (b *Candidate, err error) {
	b = &Candidate{Base: a.Base, Signed: a.Heads, Blocks: stored.NewBlockCache(set.Store)}
	b.Blocks.Keep(a.Blocks...)
	if b.Core, err = a.Open(set.Author, b.Blocks); err != nil {
		return nil, err
	}
	report, err := a.Import(b.Core)
	if err != nil {
		return nil, err
	}
	if rejected := stored.Invalid(report); len(rejected) > 0 {
		return nil, fmt.Errorf("import %s: %w: %w", a.Doc, archive.ErrIncomplete, rejected[0].Err)
	}
	b.Applied = report.Applied
	return b, nil
}
