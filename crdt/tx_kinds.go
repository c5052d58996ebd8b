package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Objects of different kinds under one key are separate, and readers see only the first kind. That is
// a merge rule, for concurrent writers. A local write must be visible, so it first clears the others.

// Kind returns the kind that readers would see under a key after the edits so far. ok is false if
// they would see nothing.
func (m Keys) Kind(key string) (kind commit.Kind, ok bool) {
	if m.tx.detached() {
		return 0, false
	}
	for k := commit.Map; k <= lastKind; k++ {
		if m.tx.holds(m.at, name{key, k}) {
			return k, true
		}
	}
	return 0, false
}

// replace clears the other kinds under an object's key and under the keys that lead to it. Only a
// register that the object hides is left, because Doc.Field still reads it. The object then stays
// while it is empty, so that the old value does not show again.
func (tx *Tx) replace(p *path) {
	if tx.detached() {
		return
	}
	for ; p != nil; p = p.parent {
		if tx.onlyChild(p) {
			continue
		}
		for k := commit.Map; k <= lastKind; k++ {
			other := name{p.name.key, k}
			switch {
			case k == p.name.kind || !tx.holds(p.parent, other):
			case k != commit.Register || p.name.kind > commit.Register:
				tx.clear(tx.path(p.parent, other))
			case !tx.holds(p.parent, p.name):
				tx.add(p, commit.Op{Code: commit.OpMake})
			}
		}
	}
}

// onlyChild reports whether nothing else is in an object's map. It spares replace its look-ups in the
// common case of typing into one text.
func (tx *Tx) onlyChild(p *path) bool {
	if len(*tx.below(p.parent)) > 1 {
		return false
	}
	m, ok := tx.have(p.parent).(*mapping)
	if !ok || len(m.children) == 0 {
		return true
	}
	return len(m.children) == 1 && m.get(p.name) != nil
}

// holds reports whether a map has a live child after the edits so far.
func (tx *Tx) holds(parent *path, n name) bool {
	if p := (*tx.below(parent))[n]; p != nil && p.edited {
		return tx.live(p)
	}
	m, ok := tx.have(parent).(*mapping)
	return ok && m.get(n).isThere()
}

// live is object.live after the edits so far.
func (tx *Tx) live(p *path) bool {
	if tx.made(p) {
		return true
	}
	before := tx.have(p)
	if before == nil {
		before = newObject(nil, p.name).content
	}
	return before.liveAfter(tx, p)
}

// made reports whether an object stays in the document while it is empty.
func (tx *Tx) made(p *path) bool {
	if o := tx.find(p); o != nil && !p.cleared && len(o.made) > 0 {
		return true
	}
	return slices.ContainsFunc(p.edits, func(i int) bool { return tx.edits[i].op.Code == commit.OpMake })
}

// keep makes an object stay while it is empty, unless it does already.
func (tx *Tx) keep(p *path) {
	tx.replace(p)
	if !tx.detached() && !tx.made(p) {
		tx.add(p, commit.Op{Code: commit.OpMake})
	}
}
