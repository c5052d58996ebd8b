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

// Content returns the deltas that turn an empty document into this one, in the order of Deltas.
func (st *State) Content(p Packing) []Delta { return st.appendContent(nil, st.Root, nil, p) }

// appendContent appends the deltas below the map at a path.
func (st *State) appendContent(deltas []Delta, o *Object, path []string, p Packing) []Delta {
	children := o.Children()
	packs := p == PackItems && docitem.HoldsItems(o.Name.Key)
	deltas = slices.Grow(deltas, len(children))

	var due *Object // a map, whose content follows the other kinds under its key
	for i, child := range children {
		x := Delta{Path: slices.Concat(path, []string{child.Name.Key}), Kind: child.Name.Kind, Change: Made}
		child.Content.describe(st.history, &x)
		if m, ok := child.Content.(*Map); ok && packs && m.isPackable() {
			x.New = m.pack()
		} else if ok {
			due = child
		}
		deltas = append(deltas, x)

		endsKey := i+1 == len(children) || children[i+1].Name.Key != child.Name.Key
		if due != nil && endsKey {
			deltas = st.appendContent(deltas, due, x.Path, p)
			due = nil
		}
	}
	return deltas
}

// Dump appends all that replicas must agree on. floor is the horizon in effect, or negative.
func (st *State) Dump(b []byte, floor int) []byte { return st.Root.Content.dump(st.history, floor, b) }
