package edit

import (
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Path locates an object within a Tx; nil stands for the document.
type Path struct {
	Parent   *Path
	Name     state.Name
	children map[state.Name]*Path // those that the Tx knows
	kinds    kindSet              // of those children
	depth    int
	index    int   // in the open commit, or -1
	Length   int   // of a text or list, after the edits so far
	edits    []int // indexes in Tx.Edits of its edits since the Tx last cleared it
	edited   bool  // an edit touches it or a descendant
	Cleared  bool  // the Tx has removed its earlier content
}

// Known returns a copy of the path, or the zero path for the nil one of a zero handle.
func (p *Path) Known() Path {
	if p == nil {
		return Path{}
	}
	return *p
}

// Path finds the path of a child.
func (tx *Tx) Path(parent *Path, n state.Name) *Path {
	if tx.Detached() {
		return nil
	}
	siblings := tx.below(parent)
	if p, ok := (*siblings)[n]; ok {
		return p
	}
	p := &Path{Parent: parent, Name: n, depth: 1, index: -1}
	if parent != nil {
		p.depth += parent.depth
		p.Cleared = parent.Cleared
	}
	if len(n.Key) > commit.KeyMax || !utf8.ValidString(n.Key) || p.depth > commit.DepthMax {
		tx.Fail("key of %d bytes at depth %d is too long, too deep or not UTF-8: %w", len(n.Key), p.depth, commit.ErrLimit)
	}
	if c, ok := tx.Have(p).(state.Sequence); ok {
		p.Length = c.Len()
	}
	if *siblings == nil {
		*siblings = make(map[state.Name]*Path)
	}
	(*siblings)[n] = p
	*tx.kindsBelow(parent) |= 1 << n.Kind
	return p
}

// PathOf returns the Tx's path of an object.
func (tx *Tx) PathOf(names []state.Name) (p *Path) {
	for _, n := range names {
		p = tx.Path(p, n)
	}
	return p
}

// ImportPath returns this Tx's path for a path of another Tx.
func (tx *Tx) ImportPath(p *Path) *Path {
	if p == nil {
		return nil
	}
	return tx.Path(tx.ImportPath(p.Parent), p.Name)
}

// below returns the paths that the Tx knows of an object's children.
func (tx *Tx) below(p *Path) *map[state.Name]*Path {
	if p == nil {
		return &tx.children
	}
	return &p.children
}

// kindSet has a bit for each of some kinds.
type kindSet uint16

// kindsBelow returns the kinds among the paths that the Tx knows of an object's children.
func (tx *Tx) kindsBelow(p *Path) *kindSet {
	if p == nil {
		return &tx.kinds
	}
	return &p.kinds
}

// known returns the path of a child if the Tx knows it, or nil. Each write asks for all other kinds under its key, and in
// a map of a million keys each look-up would miss the processor's caches.
func (tx *Tx) known(parent *Path, n state.Name) *Path {
	if *tx.kindsBelow(parent)&(1<<n.Kind) == 0 {
		return nil
	}
	return (*tx.below(parent))[n]
}

// Children returns the paths that the Tx knows of an object's children. The map must not be changed.
func (tx *Tx) Children(p *Path) map[state.Name]*Path { return *tx.below(p) }

// Find returns the object as it was before the Tx, or nil.
func (tx *Tx) Find(p *Path) *state.Object {
	if tx.Detached() {
		return nil
	}
	if p == nil {
		return tx.doc.State.Root
	}
	return tx.Find(p.Parent).Child(p.Name)
}

// Have returns the object's content from before the Tx, or nil if there is none or the Tx has cleared it.
func (tx *Tx) Have(p *Path) state.Content {
	if p == nil || !p.Cleared {
		if o := tx.Find(p); o != nil {
			return o.Content
		}
	}
	return nil
}

// clear marks the path and its descendants as cleared.
func (p *Path) clear() {
	p.Length, p.edits, p.Cleared = 0, nil, true
	for _, below := range p.children {
		below.clear()
	}
}

// Names returns the names that lead to an object.
func (p *Path) Names() []state.Name {
	if p == nil {
		return nil
	}
	return append(p.Parent.Names(), p.Name)
}

// keys returns the keys that lead to an object.
func (p *Path) keys() []string {
	if p == nil {
		return nil
	}
	return append(p.Parent.keys(), p.Name.Key)
}
