package state

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Folded is a copy of a state without its history, as a base holds it. All content is attributed to one commit, the
// horizon: later commits have seen all of it and need no more detail. So it is the same on every replica.
type Folded struct{ root *Object }

// Fold returns the state as folded at its newest commit.
func (st *State) Fold() Folded { return Folded{st.Root.fold(nil, st.history)} }

// Encode returns the root as a snapshot holds it.
func (f Folded) Encode() []byte {
	w := &history.Writer{Number: []int32{0}}
	w.Graph.Add()
	(&writer{w}).mapping(f.root.Content.(*Map))
	return w.Data
}

// Blobs returns the sorted roots of all attachments. They include values that View does not show, such as the loser of
// two concurrent writes: an undo can bring those back.
func (f Folded) Blobs() [][]byte {
	var found Roots
	f.root.Content.addBlobs(&found)
	return found.Sorted()
}

// fold returns a copy of the object with all content attributed to commit 0. The newest commit of h
// is the horizon.
func (o *Object) fold(parent *Object, h *history.History) *Object {
	f := NewObject(parent, o.Name)
	f.Made = renumber(mergeUntil(o.Made, h.Graph.Len()-1))
	o.Content.foldInto(f, h)
	return f
}

// renumber returns a copy of the dots, attributed to commit 0.
func renumber(dots []Dot) []Dot {
	dots = slices.Clone(dots)
	for i := range dots {
		dots[i].Commit = 0
	}
	return dots
}

// until splits dots into those up to a horizon, which every later commit has seen, and the rest.
func until(dots []Dot, horizon int) (old, rest []Dot) {
	for _, d := range dots {
		if d.Commit <= horizon {
			old = append(old, d)
		} else {
			rest = append(rest, d)
		}
	}
	return old, rest
}

// mergeUntil merges the dots up to a horizon into one. It suits dots that carry no value.
func mergeUntil(dots []Dot, horizon int) []Dot {
	old, rest := until(dots, horizon)
	if len(old) == 0 {
		return dots
	}
	return append([]Dot{{Commit: horizon}}, rest...)
}
