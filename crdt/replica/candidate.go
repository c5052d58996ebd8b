package replica

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// candidate is a document built on a base from a peer or an archive. It stays in memory until later
// commits prove the base, and then replaces the local history.
type candidate struct {
	doc     *Doc
	from    peer.ID
	base    crdt.Base
	core    *crdt.Doc
	shelf   *shelf
	applied []block.Block
	size    int // bytes held in memory
}

// newCandidate starts from a peer's base. It returns nil if the base's horizon is here already, as
// the commits after it then apply to the document itself.
func (d *Doc) newCandidate(ctx context.Context, from peer.ID, base crdt.Base) (*candidate, error) {
	has, err := d.Has(ctx, base.At)
	if err != nil || has {
		return nil, err
	}
	b := &candidate{doc: d, from: from, base: base, shelf: newShelf(d.replica.store)}
	if b.core, err = crdt.Begin(d.id, base, d.replica.author, b.shelf); err != nil {
		d.replica.o.Judge.Report(from, FaultInvalid)
	}
	return b, err
}

// take applies commits that follow the base. It returns 0 until they prove it; then it adopts the
// candidate and returns the number of all commits applied.
func (b *candidate) take(ctx context.Context, s wire.Section) (n int, err error) {
	b.shelf.keep(s.Blocks...)
	for _, c := range s.Blocks {
		b.size += c.Size() + wire.BlockSize
	}
	judge := b.doc.replica.o.Judge
	if b.size > wire.SectionSizeMax {
		judge.Report(b.from, FaultIncomplete)
		return 0, fmt.Errorf("base that %d bytes do not prove: %w", b.size, wire.ErrLimit)
	}
	report, err := b.core.Apply(s.Blocks, s.Heads)
	if err != nil {
		return 0, err
	}
	if len(report.Rejected) > 0 {
		judge.Report(b.from, FaultInvalid)
		return 0, report.Rejected[0].Err
	}
	b.applied = append(b.applied, report.Applied...)
	if !b.core.Proven() {
		return 0, nil
	}
	return len(b.applied), b.doc.adopt(ctx, b)
}

// adopt replaces the document by a proven candidate. All earlier local commits precede its horizon
// or are excluded by it.
func (d *Doc) adopt(ctx context.Context, b *candidate) error {
	if err := d.enter(ctx); err != nil {
		return err
	}
	defer d.turn.release()
	ctx = context.WithoutCancel(ctx) // cancelling must not leave it half done
	s, err := d.load(ctx)
	if err != nil {
		return err
	}
	wanted, err := d.prefers(ctx, s, b)
	if err != nil {
		return err
	}
	if !wanted {
		return fmt.Errorf("begin %s anew: another horizon is in effect here: %w", d.id, crdt.ErrBeforeHorizon)
	}
	heads, err := b.core.Heads()
	if err == nil {
		err = d.replica.store.Replace(ctx, d.id, s.tip, &b.base, b.applied, heads, len(b.applied)-b.core.Len())
	}
	if err != nil {
		return fmt.Errorf("begin %s anew: %w", d.id, err)
	}
	d.replica.log.Info("document begins with its horizon", "doc", d.id, "horizon", b.base.At, "before", s.tip.Len(), "now", len(b.applied))
	d.fail(nil, crdt.ErrBeforeHorizon)
	if _, err := d.load(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	d.notify([]Delta{{}}) // look at everything
	d.mu.Unlock()
	d.sweepSoon()
	return nil
}

// prefers reports whether a candidate's horizon is unknown here and outranks the local one.
func (d *Doc) prefers(ctx context.Context, s *state, b *candidate) (wanted bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, err = d.guard(ctx, s, firstTry, func() error {
		wanted = !s.core.Has(b.base.At) && b.core.Outranks(s.core)
		return nil
	})
	return wanted, err
}
