// Package packer turns a document's log into the sections that answer a pull. Start at [Packer.Pack].
//
// A receiver must verify a long history without holding all of it in memory, so it takes sections that each end at
// signed commits. A run of one author's commits contains no signature, and could not be divided. So the signatures of
// former heads, called checkpoints, are stored, and travel with a history through exports and restores.
package packer

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Packer writes commits of one document's log to a bundle. All fields are required.
type Packer struct {
	Store  *store.Store
	Doc    commit.ID
	Key    ed25519.PrivateKey // signs this device's commits where a section must end
	Bundle *wire.BundleWriter
	// Live returns those heads that no horizon has excluded or dropped.
	Live func(context.Context, []crdt.Head) ([]crdt.Head, error)
}

// Pack writes these commits, in sections between the recorded tips of the log.
func (p *Packer) Pack(ctx context.Context, t store.Tip, ids []commit.ID) error {
	if len(ids) == 0 {
		return nil
	}

	unsent := make(map[commit.ID]bool, len(ids))
	for _, id := range ids {
		unsent[id] = true
	}

	// Marks returns earlier tips of the log, and then t. The signed heads of each prove the commits before it, so each
	// ends a section with the commits not yet written.
	tips, err := p.Store.Marks(ctx, p.Doc, t)
	if err != nil {
		return err
	}
	numbers, err := p.locate(ctx, tips, unsent)
	if err != nil {
		return err
	}
	sent := make(map[commit.ID]bool) // heads; most outlast a tip when a document has many writers
	for _, end := range tips {
		k, _ := slices.BinarySearch(numbers, end.End)
		if k == 0 {
			continue
		}
		heads, err := p.Live(ctx, end.Heads)
		if err != nil {
			return err
		}
		heads = slices.DeleteFunc(heads, func(h crdt.Head) bool { return sent[h.ID] })
		if len(heads) == 0 {
			continue // the heads of a later tip prove these commits
		}
		for _, h := range heads {
			sent[h.ID] = true
		}
		if err := p.section(ctx, heads, numbers[:k], unsent); err != nil {
			return err
		}
		numbers = numbers[k:]
	}

	if len(numbers) > 0 && len(unsent) > 0 {
		return fmt.Errorf("pack %d commits: a horizon took effect meanwhile: %w", len(unsent), crdt.ErrBeforeHorizon)
	}
	return nil
}

// lookupsMax is the number of commits up to which each is looked up in the index.
const lookupsMax = 1 << 10

// locate returns ascending numbers of entries that include the wanted commits. The log has parents before children.
//
// The receiver hears nothing meanwhile, so many commits are not looked up. They follow the last tip whose heads the
// receiver has, since it then has all their ancestors too.
func (p *Packer) locate(ctx context.Context, tips []store.Tip, wanted map[commit.ID]bool) (numbers []uint64, _ error) {
	if len(wanted) <= lookupsMax {
		for id := range wanted {
			_, n, err := p.Store.Find(ctx, id)
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, n)
		}
		slices.Sort(numbers)
		return numbers, nil
	}

	tip := tips[len(tips)-1]
	first := tip.First
	for _, end := range tips {
		if slices.ContainsFunc(end.Heads, func(h crdt.Head) bool { return wanted[h.ID] }) {
			break
		}
		live, err := p.Live(ctx, end.Heads)
		if err != nil {
			return nil, err
		}
		if len(live) == len(end.Heads) { // an excluded head says nothing about its ancestors
			first = max(first, end.End)
		}
	}
	for n := first; n < tip.End; n++ {
		numbers = append(numbers, n)
	}
	return numbers, nil
}

// section writes the unsent commits among these entries, in several sections if they are many. It fails rather than
// exceed the size limit, which the receiver would hold against this node.
func (p *Packer) section(ctx context.Context, heads []crdt.Head, numbers []uint64, unsent map[commit.ID]bool) error {
	if err := p.Bundle.Flush(); err != nil { // the receiver must not wait for earlier sections while this one is read
		return err
	}

	// Commits are held until their size reaches due. Then those that a signature proves go out as a section, and the
	// rest are held for the next.
	var held []block.Block
	size, due := 0, SplitSize
	write := func(b block.Block) error {
		id, _ := commit.IDOf(b.Cid())
		if !unsent[id] {
			return nil
		}
		delete(unsent, id)

		if size+b.Size()+wire.BlockSize > due {
			s, rest, err := p.split(ctx, held)
			if err == nil && len(s.Heads) > 0 {
				err = p.write(s)
			}
			if err != nil {
				return err
			}
			held, size = rest, size-SizeOf(s)
			due = min(size+SplitSize, wire.SectionSizeMax)
		}
		held = append(held, b)
		size += b.Size() + wire.BlockSize
		if size > wire.SectionSizeMax {
			return fmt.Errorf("pack more than %d bytes without a signature: %w; restore the backup again, or import a new export", wire.SectionSizeMax, wire.ErrLimit)
		}
		return nil
	}

	for len(numbers) > 0 {
		k := 1 // consecutive entries are read at once
		for k < len(numbers) && numbers[k] == numbers[0]+uint64(k) {
			k++
		}
		err := p.Store.Read(ctx, p.Doc, numbers[0], numbers[0]+uint64(k), write)
		if err != nil {
			return err
		}
		numbers = numbers[k:]
	}
	return p.write(wire.Section{Heads: heads, Blocks: held})
}

func (p *Packer) write(s wire.Section) error { return p.Bundle.Section(s.Heads, s.Blocks) }

// SplitSize is the memory in bytes from which a section is split. One between two ordinary tips is smaller.
const SplitSize = 4 << 20

// Checkpoints returns the signed commits of a copy of the document, oldest first; none if one section holds it easily.
func Checkpoints(ctx context.Context, s *store.Store, doc commit.ID, core *crdt.Doc) (heads []crdt.Head, _ error) {
	t, err := s.Tip(ctx, doc)
	if err != nil || t.Size+wire.BlockSize*t.Len() < SplitSize {
		return nil, err
	}
	signed, err := s.Checkpoints(ctx, doc)
	if err != nil {
		return nil, err
	}
	tips, err := s.Marks(ctx, doc, t)
	for _, end := range tips {
		for _, h := range end.Heads {
			signed[h.ID] = h.Signature
		}
	}
	numbers := make(map[commit.ID]uint64)
	for id, signature := range signed {
		if author, ok := core.AuthorOf(id); ok && commit.Verify(author, doc, id, signature) {
			heads = append(heads, crdt.Head{ID: id, Signature: signature})
			_, numbers[id], _ = s.Find(ctx, id) // the horizon has no number, and comes first
		}
	}
	slices.SortFunc(heads, func(a, b crdt.Head) int { return cmp.Compare(numbers[a.ID], numbers[b.ID]) })
	return heads, err
}

// split divides commits, given parents first, into a section of those that a known signature proves, and the rest.
func (p *Packer) split(ctx context.Context, blocks []block.Block) (s wire.Section, rest []block.Block, _ error) {
	signed, err := p.Store.Checkpoints(ctx, p.Doc)
	if err != nil {
		return s, nil, err
	}

	// A new signature may divide a transaction, so it is the last resort.
	signOwn := SizeOf(wire.Section{Blocks: blocks}) > wire.SectionSizeMax-2*SplitSize

	// Go from children to parents. A signed commit becomes a head and proves its ancestors. An unproven one may still
	// carry the signatures of its parents.
	proven := make(map[commit.ID]bool)
	for _, b := range slices.Backward(blocks) {
		c, id, err := commit.Decode(b)
		if err != nil {
			return s, nil, err
		}
		if !proven[id] && signOwn && c.Author == commit.AuthorOf(p.Key) {
			signed[id] = commit.Sign(p.Key, p.Doc, id)
		}
		if !proven[id] && signed[id] != nil {
			s.Heads, proven[id] = append(s.Heads, crdt.Head{ID: id, Signature: signed[id]}), true
		}
		for _, parent := range c.Parents {
			if proven[id] {
				proven[parent.ID] = true
			} else if parent.Signature != nil {
				signed[parent.ID] = parent.Signature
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

// SizeOf returns about how many bytes the commits of a section take in memory.
func SizeOf(s wire.Section) (size int) {
	for _, b := range s.Blocks {
		size += b.Size() + wire.BlockSize
	}
	return size
}
