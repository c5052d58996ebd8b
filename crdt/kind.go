package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Kind returns the kind that readers would see under a key after the edits so far. ok is false if
// they would see nothing.
func (m Keys) Kind(key string) (kind commit.Kind, ok bool) {
	if m.tx.detached() {
		return 0, false
	}
	for k := commit.Map; k <= commit.Set; k++ {
		if m.tx.holds(m.at, name{key, k}) {
			return k, true
		}
	}
	return 0, false
}

// holds reports whether a map has a live child after the edits so far.
func (tx *Tx) holds(parent *path, n name) bool {
	if p := (*tx.below(parent))[n]; p != nil && p.edited {
		return tx.live(p)
	}
	m, ok := tx.have(parent).(*mapping)
	return ok && m.children[n] != nil && m.children[n].live()
}

// live is object.live after the edits so far.
func (tx *Tx) live(p *path) bool {
	if tx.made(p) {
		return true
	}
	switch before := tx.have(p); p.name.kind {
	case commit.Text, commit.List:
		return p.length > 0
	case commit.Set:
		return len(Set{tx, p}.Values()) > 0
	case commit.Map:
		for n := range p.children {
			if tx.holds(p, n) {
				return true
			}
		}
		if m, ok := before.(*mapping); ok {
			for n := range m.children {
				if tx.holds(p, n) {
					return true
				}
			}
		}
		return false
	default:
		return len(p.edits) > 0 || before != nil && before.live()
	}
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
	if !tx.detached() && !tx.made(p) {
		tx.add(p, commit.Op{Code: commit.OpMake})
	}
}
