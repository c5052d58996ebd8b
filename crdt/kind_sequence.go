package crdt

import (
	"iter"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// sequenceContent is the content of a text or list.
type sequenceContent interface {
	order() *ordered
	// merge brings the elements up to date with the log.
	merge(*history)
	// afterTransition returns the differences from the state after an undo.
	afterTransition(*rollback, *object) []sequence.Part
	// findCopy implements Doc.findCopy.
	findCopy(*rollback, *object, Cursor) (pos int, ok bool)
	// pieces splits the data of an insertion into parts of up to pieceMax bytes, or of one larger element. It yields
	// each with its number of elements.
	pieces(data []byte) iter.Seq2[[]byte, int]
}

// ordered reports whether the name is that of a text or a list.
func (n name) ordered() bool { return n.kind == commit.Text || n.kind == commit.List }

// keepsPlace reports whether void operations must reach objects of this kind too, for the logs of texts and lists.
func keepsPlace(k commit.Kind) bool { return name{kind: k}.ordered() || k == commit.Map }

// order returns the part that texts and lists have in common.
func (o *object) order() *ordered { return o.content.(sequenceContent).order() }

// ordered is the common part of texts and lists. Operations go into a log, which is merged before the next read.
type ordered struct {
	seq sequence.Sequence
}

// do logs an operation. For an insertion it returns the number of the first element. Positions beyond all elements that
// the author can have seen are ignored, so the log depends only on the author's version, and not on the other applied
// commits.
func (o *ordered) do(s *step, op commit.Op) (first int, inserted bool) {
	known := o.seq.Known(s.unseen)
	if op.Code == commit.OpDelete {
		o.seq.Delete(&s.history.graph, s.commit, op.Pos, min(op.Count, known-op.Pos))
		return 0, false
	}
	if op.Pos > known {
		return 0, false
	}
	return o.seq.Insert(&s.history.graph, s.commit, op.Pos, op.Count)
}

// clear deletes all elements that the author had seen. Concurrent ones have no position in the author's version, and
// stay.
func (o *ordered) clear(s *step) {
	o.seq.Delete(&s.history.graph, s.commit, 0, o.seq.Known(s.unseen))
}

func (o *ordered) spent() bool { return o.seq.Elements() == 0 }

func (o *ordered) order() *ordered { return o }

func (o *ordered) live() bool { return o.seq.Len() > 0 }

func (o *ordered) liveAfter(_ *Tx, p *path) bool { return p.length > 0 }

// The log holds the earlier states, so a rollback has no dots to copy.
func (o *ordered) keepOlder(*rollback, revision) {}
func (o *ordered) bringBack(loss)                {}

func (o *ordered) wasLive(f *rollback, v revision) bool { return !o.spent() && f.length(v.now) > 0 }

// insertPieces adds an insertion of any size.
func (tx *Tx) insertPieces(c sequenceContent, p *path, pos int, data []byte) {
	for piece, n := range c.pieces(data) {
		tx.insert(p, pos, n, piece)
		pos += n
	}
}

// appendPieces copies the elements of a text or list to a fork.
func (to *copying) appendPieces(c sequenceContent, names []name, data []byte) {
	for piece, n := range c.pieces(data) {
		to.edit(names, func(tx *Tx, p *path) { tx.insert(p, p.length, n, piece) })
	}
}

// recorder is a text or list with elements of type E.
type recorder[E comparable] interface {
	// part returns n elements from pos on.
	part(pos, n int) []E
	// record makes merge report its changes to e, which may be nil.
	record(e *edits[E])
	splice(hunk[E]) Splice
}

// sequenceTracker holds the former content of a text or list: the edits since or, once it is detached, a full copy.
type sequenceTracker[E comparable] struct {
	untracked
	edits *edits[E]
	whole []E
}

func recallSequence[E comparable](was *inserted[E]) (_ tracker, err error) {
	t := &sequenceTracker[E]{edits: new(edits[E])}
	if !was.object.content.spent() {
		t.edits.list, err = was.hunks()
	}
	return t, err
}

func (t *sequenceTracker[E]) watch(o *object, _ commit.Op) {
	c := o.content.(recorder[E])
	c.record(t.edits)
	if t.edits != nil {
		t.edits.read = c.part
	}
}

func (t *sequenceTracker[E]) detach(o *object) {
	if t.edits != nil {
		t.edits.read = o.content.(recorder[E]).part
		t.whole = t.edits.whole(o.order().seq.Len())
		t.edits = nil
	}
}

func (t *sequenceTracker[E]) release(o *object) { o.content.(recorder[E]).record(nil) }

func (t *sequenceTracker[E]) report(_ *history, o *object, d *Delta) {
	c := o.content.(recorder[E])
	for _, k := range t.hunks(o.order().seq.Len(), c.part) {
		d.Splices = append(d.Splices, c.splice(k))
	}
}

// hunks returns the differences between the former content and the present one, which has n elements.
func (t *sequenceTracker[E]) hunks(n int, read func(pos, n int) []E) []hunk[E] {
	if t.edits != nil {
		return t.edits.list
	}
	now := read(0, n)
	// The edits are unknown, so everything between the common prefix and suffix counts as changed.
	old := t.whole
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
