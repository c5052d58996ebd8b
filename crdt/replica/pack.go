package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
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
	sent := make(map[commit.ID]bool) // heads; most outlast a mark when a document has many writers
	for _, m := range marks {
		k, _ := slices.BinarySearch(numbers, m.End)
		if k == 0 {
			continue
		}
		heads, err := p.liveHeads(ctx, m.Heads)
		if err != nil {
			return err
		}
		if heads = slices.DeleteFunc(heads, func(h crdt.Head) bool { return sent[h.ID] }); len(heads) == 0 {
			continue // the heads of a later mark prove these commits
		}
		for _, h := range heads {
			sent[h.ID] = true
		}
		if err := p.section(ctx, heads, numbers[:k]); err != nil {
			return err
		}
		numbers = numbers[k:]
	}
	if len(numbers) > 0 {
		return fmt.Errorf("pack %d commits: a horizon took effect meanwhile: %w", len(numbers), crdt.ErrBeforeHorizon)
	}
	return nil
}

// liveHeads returns those heads of a mark that are still part of the document.
func (p *packer) liveHeads(ctx context.Context, heads []crdt.Head) ([]crdt.Head, error) {
	return ask(ctx, p.doc, func(s *state) []crdt.Head {
		return slices.DeleteFunc(slices.Clone(heads), func(h crdt.Head) bool { return !s.core.Has(h.ID) })
	})
}

// section writes the commits with these numbers, in several sections if they are many. It fails rather than exceed the
// size limit, which the receiver would hold against this node.
func (p *packer) section(ctx context.Context, heads []crdt.Head, numbers []uint64) error {
	var held []block.Block
	size, due := 0, splitSize
	write := func(b block.Block) error {
		if size+b.Size()+wire.BlockSize > due {
			s, rest, err := p.doc.split(ctx, held)
			if err == nil && len(s.Heads) > 0 {
				err = p.write(s)
			}
			if err != nil {
				return err
			}
			held, size = rest, size-sizeOf(s)
			due = min(size+splitSize, wire.SectionSizeMax)
		}
		if held, size = append(held, b), size+b.Size()+wire.BlockSize; size > wire.SectionSizeMax {
			return fmt.Errorf("pack more than %d bytes without a signature: %w; restore the backup again, or import a new export", wire.SectionSizeMax, wire.ErrLimit)
		}
		return nil
	}
	for len(numbers) > 0 {
		k := 1 // those in a row are read at once
		for k < len(numbers) && numbers[k] == numbers[0]+uint64(k) {
			k++
		}
		err := p.doc.replica.store.Read(ctx, p.doc.id, numbers[0], numbers[0]+uint64(k), write)
		if err != nil {
			return err
		}
		numbers = numbers[k:]
	}
	return p.write(wire.Section{Heads: heads, Blocks: held})
}

func (p *packer) write(s wire.Section) error {
	err := p.bundle.Heads(s.Heads)
	for i := 0; i < len(s.Blocks) && err == nil; i++ {
		err = p.bundle.Block(s.Blocks[i])
	}
	return err
}
