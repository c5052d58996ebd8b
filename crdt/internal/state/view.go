package state

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// View returns the objects as plain values.
func (st *State) View() map[string]any { return st.Root.Content.View(st.history).(map[string]any) }

// Get returns the part of View at path.
func (st *State) Get(path ...string) (v any, ok bool) {
	o := st.Root
	for _, key := range path {
		m, isMap := o.Content.(*Map)
		if !isMap {
			return nil, false
		}
		o = m.first(key)
		if o == nil {
			return nil, false
		}
	}
	return o.Content.View(st.history), true
}

// Object returns the object of a kind at a path of maps, or nil.
func (st *State) Object(kind commit.Kind, path []string) *Object {
	o := st.Root
	for i, key := range path {
		n := Name{key, commit.Map}
		if i == len(path)-1 {
			n.Kind = kind
		}
		o = o.Child(n)
	}
	return o
}

// Packing says which maps Content describes by a single delta, whose New is a [Packed].
type Packing int

// The packings.
const (
	PackNothing Packing = iota
	PackItems           // the items of collections, if they have the shape for it
)

// Content passes to add the deltas that turn an empty document into this one, in the order of Deltas. At least left more
// follow each, so that the caller can make room for a large map at once.
func (st *State) Content(p Packing, add func(d Delta, left int)) {
	st.contentBelow(st.Root, nil, p, add)
}

func (st *State) contentBelow(o *Object, path []string, p Packing, add func(Delta, int)) {
	children := o.Children()
	packs := p == PackItems && docitem.HoldsItems(o.Name.Key)

	var due *Object // a map, whose content follows the other kinds under its key
	for i, child := range children {
		x := Delta{Path: slices.Concat(path, []string{child.Name.Key}), Kind: child.Name.Kind, Change: Made}
		child.Content.describe(st.history, &x)
		if m, ok := child.Content.(*Map); ok && packs && m.isPackable() {
			x.New = m.pack()
		} else if ok {
			due = child
		}
		add(x, len(children)-i-1)

		endsKey := i+1 == len(children) || children[i+1].Name.Key != child.Name.Key
		if due != nil && endsKey {
			st.contentBelow(due, x.Path, p, add)
			due = nil
		}
	}
}

// Dump appends all that replicas must agree on. floor is the horizon in effect, or negative.
func (st *State) Dump(b []byte, floor int) []byte { return st.Root.Content.dump(st.history, floor, b) }
