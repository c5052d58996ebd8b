package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// packer packs commits of a document's log.
type packer struct {
	doc    *Doc
	bundle *wire.BundleWriter
}

// pack writes these commits, in sections between the marks of the log.
func (p *packer) pack(ctx context.Context, t store.Tip, ids []commit.ID) error {
	if len(ids) == 0 {
		return nil
	}
	numbers := make([]uint64, len(ids))
	for i, id := range ids {
		_, n, err := p.doc.replica.store.Find(ctx, id)
		if err != nil {
			return err
		}
		numbers[i] = n
	}
	slices.SortFunc(numbers, cmp.Compare[uint64]) // the log, too, has parents before children
	marks, err := p.doc.replica.store.Marks(ctx, p.doc.id, t)
	if err != nil {
		return err
	}
	for _, m := range marks {
		k, _ := slices.BinarySearch(numbers, m.End)
		if k == 0 {
			continue
		}
		heads, err := p.liveHeads(ctx, m.Heads)
		if err != nil {
			return err
		}
		if err := p.section(ctx, heads, numbers[:k]); err != nil {
			return err
		}
		numbers = numbers[k:]
	}
	return nil
}

// liveHeads returns those heads of a mark that are still part of the document.
func (p *packer) liveHeads(ctx context.Context, heads []crdt.Head) ([]crdt.Head, error) {
	return ask(ctx, p.doc, func(s *state) []crdt.Head {
		return slices.DeleteFunc(slices.Clone(heads), func(h crdt.Head) bool { return !s.core.Has(h.ID) })
	})
}

// section writes the commits with these numbers.
func (p *packer) section(ctx context.Context, heads []crdt.Head, numbers []uint64) error {
	if err := p.bundle.Heads(heads); err != nil {
		return err
	}
	for len(numbers) > 0 {
		k := 1 // those in a row are read at once
		for k < len(numbers) && numbers[k] == numbers[0]+uint64(k) {
			k++
		}
		err := p.doc.replica.store.Read(ctx, p.doc.id, numbers[0], numbers[0]+uint64(k), p.bundle.Block)
		if err != nil {
			return err
		}
		numbers = numbers[k:]
	}
	return nil
}
