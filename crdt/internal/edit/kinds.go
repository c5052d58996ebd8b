package edit

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Objects of different kinds under one key are separate, and readers see only the first kind. That is
// a merge rule, for concurrent writers. A local write must be visible, so it first clears the others.

// Replace clears the other kinds under an object's key and under the keys that lead to it. Only a
// register that the object hides is left, because crdt.Doc.Field still reads it. The object then
// stays while it is empty, so that the old value does not show again.
func (tx *Tx) Replace(p *Path) {
	if tx.Detached() {
		return
	}
	for ; p != nil; p = p.Parent {
		if tx.onlyChild(p) {
			continue
		}
		for k := commit.Map; k <= state.LastKind; k++ {
			other := state.Name{Key: p.Name.Key, Kind: k}
			switch {
			case k == p.Name.Kind || !tx.Holds(p.Parent, other):
			case k != commit.Register || p.Name.Kind > commit.Register:
				tx.Clear(tx.Path(p.Parent, other))
			case !tx.Holds(p.Parent, p.Name):
				tx.Add(p, commit.Op{Code: commit.OpMake})
			}
		}
	}
}

// onlyChild reports whether nothing else is in an object's map. It spares Replace its look-ups in the
// common case of typing into one text.
func (tx *Tx) onlyChild(p *Path) bool {
	if len(*tx.below(p.Parent)) > 1 {
		return false
	}
	m, ok := tx.Have(p.Parent).(*state.Map)
	if !ok || len(m.All()) == 0 {
		return true
	}
	return len(m.All()) == 1 && m.Get(p.Name) != nil
}

// Holds reports whether a map has a live child after the edits so far.
func (tx *Tx) Holds(parent *Path, n state.Name) bool {
	if p := tx.known(parent, n); p != nil && p.edited {
		return tx.live(p)
	}
	m, ok := tx.Have(parent).(*state.Map)
	return ok && m.Get(n).IsThere()
}

// live is Object.Live after the edits so far.
func (tx *Tx) live(p *Path) bool {
	if tx.made(p) {
		return true
	}
	before := tx.Have(p)
	if before == nil {
		before = state.NewObject(nil, p.Name).Content
	}

	switch c := before.(type) {
	case state.Plain:
		return c.LiveAfter(tx.Ops(p))
	case *state.Map:
		for n := range p.children {
			if tx.Holds(p, n) {
				return true
			}
		}
		return c.HasChild(func(n state.Name) bool { return tx.Holds(p, n) })
	default:
		return p.Length > 0
	}
}

// made reports whether an object stays in the document while it is empty.
func (tx *Tx) made(p *Path) bool {
	if o := tx.Find(p); o != nil && !p.Cleared && len(o.Made) > 0 {
		return true
	}
	return slices.ContainsFunc(p.edits, func(i int) bool { return tx.Edits[i].Op.Code == commit.OpMake })
}

// Keep makes an object stay while it is empty, unless it does already.
func (tx *Tx) Keep(p *Path) {
	tx.Replace(p)
	if !tx.Detached() && !tx.made(p) {
		tx.Add(p, commit.Op{Code: commit.OpMake})
	}
}

// Remove clears every kind under a key of a map.
func (tx *Tx) Remove(at *Path, key string) {
	if tx.Detached() {
		return
	}
	o := tx.Find(at)
	for k := commit.Map; k <= state.LastKind; k++ {
		n := state.Name{Key: key, Kind: k}
		p := (*tx.below(at))[n]
		edited := p != nil && p.edited
		if edited || o.Child(n) != nil {
			tx.Clear(tx.Path(at, n))
		}
	}
}
