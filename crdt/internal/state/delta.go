package state

import (
	"cmp"
	"iter"
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Delta is the change of one object. Package crdt documents the fields.
type Delta struct {
	Path        []string
	Kind        commit.Kind
	Change      Change
	Old, New    any
	Splices     []Splice
	Added, Gone []any
	Marks       marks.Set // package richtext sets them
}

// Change is the type of a [Delta].
type Change byte

// The types of change.
const (
	Made    Change = 1 + iota // the object is new
	Changed                   // its content differs
	Removed                   // it no longer exists
)

// Splice replaces Old in a text, or OldValues in a list, with the new content at Pos. Pos takes
// the preceding splices into account.
type Splice struct {
	Pos                  int
	Old, New             string
	OldValues, NewValues []any
}

// notesKeptMax is the number of notes up to which their map is used again. Clearing a map costs as much as its capacity.
const notesKeptMax = 8

// Deltas returns the changes since the previous call, sorted by key
// and kind, maps before their content. The first call returns nothing and starts the tracking,
// which costs time and memory in proportion to the changes.
func (st *State) Deltas() []Delta {
	var deltas []Delta
	for _, n := range st.notes {
		o := st.Object(n.kind, n.path)
		if delta, ok := n.delta(st.history, o); ok {
			deltas = append(deltas, delta)
		}
		if o != nil {
			n.release(o)
		}
	}

	if st.notes == nil || len(st.notes) > notesKeptMax {
		st.notes = make(map[string]*note)
	}
	clear(st.notes)

	slices.SortFunc(deltas, Delta.Compare)
	return deltas
}

// Noted yields the paths and kinds of the objects that the next call of Deltas will examine.
func (st *State) Noted() iter.Seq2[[]string, commit.Kind] {
	return func(yield func([]string, commit.Kind) bool) {
		for _, n := range st.notes {
			if !yield(n.path, n.kind) {
				return
			}
		}
	}
}

// Replace makes a new state report its deltas relative to the last ones of the state that it replaces. It must precede
// the new state's first commit.
func (st *State) Replace(old *State) {
	if old.notes != nil {
		old.noteReplay(st.Root)
		st.notes = old.notes
	}
}

// Compare orders deltas by path and kind.
func (d Delta) Compare(o Delta) int {
	return cmp.Or(slices.Compare(d.Path, o.Path), cmp.Compare(d.Kind, o.Kind))
}

// note holds an object's state as of the last call of Deltas.
type note struct {
	path []string
	kind commit.Kind
	live bool
	tracker
}

// note records the state of an object and of its enclosing maps before an operation, if deltas are being tracked.
func (st *State) note(o *Object, op commit.Op) {
	if st.notes == nil || o.Parent == nil {
		return
	}
	for above := o.Parent; above.Parent != nil; above = above.Parent {
		st.noteOf(above)
	}
	if op.Code == commit.OpClear {
		o.Walk(func(o *Object) { st.noteOf(o).watch(o, op) })
	} else {
		st.noteOf(o).watch(o, op)
	}
}

// noteOf returns the note of an object, and creates it if necessary.
func (st *State) noteOf(o *Object) *note {
	st.noteKey = o.key(st.noteKey[:0])
	n := st.notes[string(st.noteKey)]
	if n == nil {
		live := o.Live()
		n = &note{path: o.Path(), kind: o.Name.Kind, live: live, tracker: o.Content.track(st.history, live)}
		st.notes[string(st.noteKey)] = n
	}
	return n
}

// noteReplay records full copies of all objects, before the state is computed again from another root. An object of
// that root without a note was removed before the last call of Deltas, so it is recorded as empty.
func (st *State) noteReplay(root *Object) {
	st.Root.Walk(func(o *Object) {
		if o.Parent != nil {
			st.noteOf(o).detach(o)
		}
	})
	root.Walk(func(o *Object) {
		if o.Parent == nil {
			return
		}
		if st.notes[string(o.key(nil))] == nil {
			empty := NewObject(o.Parent, o.Name)
			st.noteOf(empty).detach(empty)
		}
		st.noteOf(o).adopt(o)
	})
}

// delta compares an object, which is nil if it is gone, with its note.
func (n *note) delta(h *history.History, o *Object) (d Delta, changed bool) {
	o = o.orEmpty(Name{Kind: n.kind})
	d = Delta{Path: n.path, Kind: n.kind, Change: Changed}
	live := o.Live()
	switch {
	case live && !n.live:
		d.Change = Made
	case !live && n.live:
		d.Change = Removed
	}
	n.report(h, o, &d)
	same := live == n.live && len(d.Splices)+len(d.Added)+len(d.Gone) == 0 && reflect.DeepEqual(d.Old, d.New)
	return d, !same
}
