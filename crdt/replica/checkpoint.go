package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// A peer takes a history in sections that end at signed commits, and a run of one author's commits holds no signature.
// So former heads, the checkpoints, travel with a history through exports and restores.

// splitSize is the memory in bytes from which a section is split. One between two ordinary marks is smaller.
const splitSize = 4 << 20

// checkpoints returns the signed commits of a copy of the document, oldest first; none if one section holds it easily.
func (d *Doc) checkpoints(ctx context.Context, core *crdt.Doc) (heads []crdt.Head, _ error) {
	s := d.replica.store
	t, err := s.Tip(ctx, d.id)
	if err != nil || t.Size+wire.BlockSize*t.Len() < splitSize {
		return nil, err
	}
	signed, err := s.Checkpoints(ctx, d.id)
	if err != nil {
		return nil, err
	}
	marks, err := s.Marks(ctx, d.id, t)
	for _, m := range marks {
		for _, h := range m.Heads {
			signed[h.ID] = h.Signature
		}
	}
	numbers := make(map[commit.ID]uint64)
	for id, signature := range signed {
		if author, ok := core.AuthorOf(id); ok && commit.Verify(author, d.id, id, signature) {
			heads = append(heads, crdt.Head{ID: id, Signature: signature})
			_, numbers[id], _ = s.Find(ctx, id) // the horizon has no number, and comes first
		}
	}
	slices.SortFunc(heads, func(a, b crdt.Head) int { return cmp.Compare(numbers[a.ID], numbers[b.ID]) })
	return heads, err
}

// saveCheckpoints stores the signatures that came with a large candidate.
func (d *Doc) saveCheckpoints(ctx context.Context, b *candidate) error {
	if sizeOf(wire.Section{Blocks: b.applied}) < splitSize {
		return nil
	}
	if err := d.enter(ctx); err != nil { // the turn keeps out Forget
		return err
	}
	defer d.turn.release()
	return d.replica.store.PutCheckpoints(ctx, d.id, slices.DeleteFunc(slices.Clone(b.signed), func(h crdt.Head) bool {
		author, ok := b.core.AuthorOf(h.ID)
		return !ok || !commit.Verify(author, d.id, h.ID, h.Signature)
	}))
}

// split divides commits, given parents first, into a section of all that a known signature proves, and the rest.
func (d *Doc) split(ctx context.Context, blocks []block.Block) (s wire.Section, rest []block.Block, _ error) {
	signed, err := d.replica.store.Checkpoints(ctx, d.id)
	if err != nil {
		return s, nil, err
	}
	// A new signature may divide a transaction, so it is the last resort.
	signOwn := sizeOf(wire.Section{Blocks: blocks}) > wire.SectionSizeMax-2*splitSize
	proven := make(map[commit.ID]bool)
	for _, b := range slices.Backward(blocks) {
		c, id, err := commit.Decode(b)
		if err != nil {
			return s, nil, err
		}
		if !proven[id] && signOwn && c.Author == d.replica.author {
			signed[id] = commit.Sign(d.replica.o.Key, d.id, id)
		}
		if !proven[id] && signed[id] != nil {
			s.Heads, proven[id] = append(s.Heads, crdt.Head{ID: id, Signature: signed[id]}), true
		}
		for _, p := range c.Parents {
			if proven[id] {
				proven[p.ID] = true
			} else if p.Signature != nil {
				signed[p.ID] = p.Signature
			}
		}
		if proven[id] {
			s.Blocks = append(s.Blocks, b)
		} else {
			rest = append(rest, b)
		}
	}
	slices.Reverse(s.Blocks)
	slices.Reverse(rest)
	return s, rest, nil
}
