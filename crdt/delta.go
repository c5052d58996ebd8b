package crdt

import (
	"cmp"
	"maps"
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
			o.stopTracking()
		}
	}
	slices.SortFunc(deltas, Delta.compare)
	return deltas
}

// compare orders deltas by path and kind.
func (d Delta) compare(o Delta) int {
	return cmp.Or(slices.Compare(d.Path, o.Path), cmp.Compare(d.Kind, o.Kind))
}

// stopTracking stops recording the edits of a text or list.
func (o *object) stopTracking() {
	switch c := o.content.(type) {
	case *text:
		c.edits = nil
	case *list:
		c.edits = nil
	}
}

// note holds an object's state as of the last call of Deltas.
type note struct {
	path     []string
	kind     commit.Kind
	live     bool
	old      any             // of counters and registers
	elements map[string]bool // of a set: whether it had each element that may have changed
	text     was[rune]
	list     was[string]
}

// was is the former content of a text or list: either the edits since, or a full copy.
type was[E comparable] struct {
	edits *edits[E]
	whole []E
}

// note records the state of an object and of its enclosing maps before an operation, if deltas are being tracked.
func (d *Doc) note(o *object, op commit.Op) {
	if d.notes == nil || o.parent == nil {
		return
	}
	d.note(o.parent, commit.Op{Code: commit.OpMake})
	n := d.noteOf(o)
	switch c := o.content.(type) {
	case *set:
		if op.Code == commit.OpClear {
			n.keep(c, c.sorted()...)
		} else if op.Code != commit.OpMake {
			n.keep(c, string(op.Data))
		}
	case *mapping:
		if op.Code == commit.OpClear {
			for _, child := range c.children {
				d.note(child, op)
			}
		}
	}
}

// noteOf returns the note of an object, and creates it if necessary.
func (d *Doc) noteOf(o *object) *note {
	key := string(o.key(nil))
	n, ok := d.notes[key]
	if !ok {
		n = &note{path: o.path(), kind: o.name.kind, live: o.live()}
		n.text.edits, n.list.edits = new(edits[rune]), new(edits[string])
		n.elements = make(map[string]bool)
		d.notes[key] = n
	}
	switch c := o.content.(type) {
	case *sum, *register:
		if n.live && !ok {
			n.old = c.view(d.history)
		}
	case *text: // it may be a new object, if the former one was pruned
		c.edits = n.text.edits
		if c.edits != nil {
			c.edits.read = c.runes
		}
	case *list:
		c.edits = n.list.edits
		if c.edits != nil {
			c.edits.read = c.part
		}
	}
	return n
}

// keep records whether a set has these elements, unless that is recorded already.
func (n *note) keep(s *set, elements ...string) {
	for _, e := range elements {
		if _, ok := n.elements[e]; !ok {
			n.elements[e] = len(s.elements[e]) > 0
		}
	}
}

// noteAll records full copies of an object and its descendants, before the state is recomputed.
func (d *Doc) noteAll(o *object) {
	if o.parent != nil {
		n := d.noteOf(o)
		switch c := o.content.(type) {
		case *set:
			n.keep(c, c.sorted()...)
		case *text:
			n.text.materialize(c.seq.Len())
		case *list:
			n.list.materialize(c.seq.Len())
		}
	}
	if m, ok := o.content.(*mapping); ok {
		for _, child := range m.children {
			d.noteAll(child)
		}
	}
}

// noteNone is called with the state that a replay starts from. An object or element in it that has no note was removed
// before the last call of Deltas, so it is recorded as absent.
func (d *Doc) noteNone(o *object) {
	if o.parent != nil {
		key := string(o.key(nil))
		n := d.notes[key]
		if n == nil {
			n = &note{path: o.path(), kind: o.name.kind, elements: make(map[string]bool)}
			d.notes[key] = n
		}
		if s, ok := o.content.(*set); ok {
			for e := range s.elements {
				if !n.elements[e] {
					n.elements[e] = false // it was not noted, or is noted as this
				}
			}
		}
	}
	if m, ok := o.content.(*mapping); ok {
		for _, child := range m.children {
			d.noteNone(child)
		}
	}
}

// materialize replaces the edits by a full copy. n is the present length.
func (w *was[E]) materialize(n int) {
	if w.edits != nil {
		w.whole, w.edits = w.edits.whole(n), nil
	}
}

// hunks returns the differences between the former content and the present one, which has n elements.
func (w *was[E]) hunks(n int, read func(pos, n int) []E) []hunk[E] {
	if w.edits != nil {
		return w.edits.list
	}
	now := read(0, n)
	// The edits are unknown, so everything between the common prefix and suffix counts as changed.
	old := w.whole
	from, end := same(old, now)
	if len(old) == from+end && len(now) == from+end {
		return nil
	}
	return []hunk[E]{{pos: from, n: len(now) - from - end, back: old[from : len(old)-end]}}
}

// same returns the lengths of the common prefix, and of the common suffix of the rest.
func same[E comparable](a, b []E) (front, back int) {
	n := min(len(a), len(b))
	for front < n && a[front] == b[front] {
		front++
	}
	for back < n-front && a[len(a)-1-back] == b[len(b)-1-back] {
		back++
	}
	return front, back
}

// delta compares an object, which is nil if it is gone, with its note.
func (n *note) delta(h *history, o *object) (d Delta, changed bool) {
	if o == nil {
		o = newObject(nil, name{kind: n.kind})
	}
	d = Delta{Path: n.path, Kind: n.kind, Change: Changed, Old: n.old}
	live := o.live()
	switch {
	case live && !n.live:
		d.Change = Made
	case !live && n.live:
		d.Change = Removed
	}
	switch c := o.content.(type) {
	case *sum, *register:
		if live {
			d.New = c.view(h)
		}
	case *set:
		d.Added, d.Gone = n.compare(c)
	case *text:
		for _, k := range n.text.hunks(c.seq.Len(), c.runes) {
			d.Splices = append(d.Splices, Splice{Pos: k.pos, Old: string(k.old()), New: c.rope.Part(k.pos, k.n)})
		}
	case *list:
		for _, k := range n.list.hunks(c.seq.Len(), c.part) {
			d.Splices = append(d.Splices, Splice{Pos: k.pos, OldValues: values(k.old()), NewValues: values(c.part(k.pos, k.n))})
		}
	}
	same := live == n.live && len(d.Splices)+len(d.Added)+len(d.Gone) == 0 && reflect.DeepEqual(d.Old, d.New)
	return d, !same
}

// compare returns the elements that the set has gained and lost.
func (n *note) compare(s *set) (added, gone []any) {
	for _, e := range slices.Sorted(maps.Keys(n.elements)) {
		has := len(s.elements[e]) > 0
		if has && !n.elements[e] {
			added = append(added, commit.Value([]byte(e)))
		} else if !has && n.elements[e] {
			gone = append(gone, commit.Value([]byte(e)))
		}
	}
	return added, gone
}
