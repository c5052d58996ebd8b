package state

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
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

// Content returns the deltas that turn an empty document into this one, in the order of Deltas.
func (st *State) Content() []Delta {
	var deltas []Delta
	var add func(o *Object, path []string)
	add = func(o *Object, path []string) {
		for _, child := range o.Content.(*Map).Sorted() {
			x := Delta{Path: append(slices.Clip(path), child.Name.Key), Kind: child.Name.Kind, Change: Made}
			child.Content.describe(st.history, &x)
			if child.Name.Kind == commit.Map {
				add(child, x.Path)
			}
			deltas = append(deltas, x)
		}
	}
	add(st.Root, nil)
	slices.SortFunc(deltas, Delta.Compare)
	return deltas
}

// Dump appends all that replicas must agree on. floor is the horizon in effect, or negative.
func (st *State) Dump(b []byte, floor int) []byte { return st.Root.Content.dump(st.history, floor, b) }
