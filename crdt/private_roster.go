package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// AmendmentCount returns the number of Amendments. The members change only when it does.
func (d *Doc) AmendmentCount() int {
	if p := d.history.private; p != nil {
		return p.roster.Len()
	}
	return 0
}

// RemovalProof returns the amendments that show a former member its removal, parents first: its grants, the revocations
// that end them, and their ancestors. They reveal nothing that follows the removal. The result is nil for a member, and
// for a device that never was one.
func (d *Doc) RemovalProof(device commit.Author) []block.Block {
	p := d.history.private
	if p == nil || !p.granted[device] || d.Role(device) != commit.None {
		return nil
	}
	r := &p.roster
	var shown authority.Set
	var cards []commit.Card
	for i := range r.Len() {
		for _, g := range r.Entry(i).Grants {
			if g.Card.Device == device {
				shown, cards = shown.Union(r.Entry(i).Past()), append(cards, g.Card)
			}
		}
	}
	effective := p.now().Effective()
	for i := range r.Len() {
		e := r.Entry(i)
		if !effective.Has(i) || !slices.ContainsFunc(cards, e.Revocation.Names) {
			continue
		}
		if shown = shown.Union(e.Past()); r.View(shown).Role(device) == commit.None {
			return blocksOf(r, shown)
		}
	}
	return nil // its invitation is void, which only the removal of another member shows
}

func blocksOf(r *authority.Roster, s authority.Set) (list []block.Block) {
	for i := range r.Len() {
		if s.Has(i) {
			list = append(list, r.Entry(i).Block)
		}
	}
	return list
}
