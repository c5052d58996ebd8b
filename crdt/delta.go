package crdt

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Delta is the change of one object. Objects of different kinds under one key have separate
// deltas, though readers see only one of them.
type Delta struct {
	Path   []string
	Kind   commit.Kind
	Change Change
	// Old and New are the values of a counter or register, as in View; nil if absent.
	Old, New any
	// Splices, applied in order, turn the old text or list into the new one.
	Splices []Splice
	// Added and Gone are elements of a set, sorted by their encoding.
	Added, Gone []any
	// Marks are all those of a text after the change. Only MarkedDeltas and MarkedContent set them.
	Marks Marks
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

// Deltas returns the changes made by Apply and Update since the previous call, sorted by key
// and kind, maps before their content. The first call returns nothing and starts the tracking,
// which costs time and memory in proportion to the changes.
func (d *Doc) Deltas() []Delta {
	notes := d.notes
	d.notes = make(map[string]*note)
	var deltas []Delta
	for _, n := range notes {
		o := d.object(n.kind, n.path)
		if delta, ok := n.delta(d.history, o); ok {
			deltas = append(deltas, delta)
		}
		if o != nil {
			n.release(o)
		}
	}
	slices.SortFunc(deltas, Delta.compare)
	return deltas
}

// compare orders deltas by path and kind.
func (d Delta) compare(o Delta) int {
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
func (d *Doc) note(o *object, op commit.Op) {
	if d.notes == nil || o.parent == nil {
		return
	}
	for above := o.parent; above.parent != nil; above = above.parent {
		d.noteOf(above)
	}
	if op.Code == commit.OpClear {
		o.walk(func(o *object) { d.noteOf(o).watch(o, op) })
	} else {
		d.noteOf(o).watch(o, op)
	}
}

// noteOf returns the note of an object, and creates it if necessary.
func (d *Doc) noteOf(o *object) *note {
	d.noteKey = o.key(d.noteKey[:0])
	n := d.notes[string(d.noteKey)]
	if n == nil {
		live := o.live()
		n = &note{path: o.path(), kind: o.name.kind, live: live, tracker: o.content.track(d.history, live)}
		d.notes[string(d.noteKey)] = n
	}
	return n
}

// noteReplay records full copies of all objects, before the state is computed again from another root. An object of
// that root without a note was removed before the last call of Deltas, so it is recorded as empty.
func (d *Doc) noteReplay(root *object) {
	d.root.walk(func(o *object) {
		if o.parent != nil {
			d.noteOf(o).detach(o)
		}
	})
	root.walk(func(o *object) {
		if o.parent == nil {
			return
		}
		if d.notes[string(o.key(nil))] == nil {
			empty := newObject(o.parent, o.name)
			d.noteOf(empty).detach(empty)
		}
		d.noteOf(o).adopt(o)
	})
}

// delta compares an object, which is nil if it is gone, with its note.
func (n *note) delta(h *history, o *object) (d Delta, changed bool) {
	o = o.orEmpty(name{kind: n.kind})
	d = Delta{Path: n.path, Kind: n.kind, Change: Changed}
	live := o.live()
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
