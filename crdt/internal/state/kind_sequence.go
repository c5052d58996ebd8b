package state

import (
	"iter"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// PieceMax limits the size in bytes of one insertion, where a long text or list is split into several.
const PieceMax = 64 << 10

// Sequence is the content of a text or list.
type Sequence interface {
	Content
	// Len returns the number of elements.
	Len() int
	// Data returns n elements from pos on, as an insertion holds them.
	Data(pos, n int) string
	// Pieces splits the data of an insertion into parts of up to PieceMax bytes, or of one larger element. It yields
	// each with its number of elements.
	Pieces(data []byte) iter.Seq2[[]byte, int]

	order() *ordered
	// merge brings the elements up to date with the log.
	merge(*causal.Graph, sequence.Judge)
	// restore is merge for a log that may show old elements again, which the rollback reads.
	restore(*Rollback, *Object) error
}

// Ordered reports whether the name is that of a text or a list.
func (n Name) Ordered() bool { return n.Kind == commit.Text || n.Kind == commit.List }

// keepsPlace reports whether void operations must reach objects of this kind too, for the logs of texts and lists.
func keepsPlace(k commit.Kind) bool { return Name{Kind: k}.Ordered() || k == commit.Map }

// Sequence returns the log of a text or list.
func (o *Object) Sequence() *sequence.Sequence { return &o.Content.(Sequence).order().seq }

// ordered is the common part of texts and lists. Operations go into a log, which is merged before the next read.
type ordered struct {
	seq sequence.Sequence
}

// do logs an operation. For one that makes elements it returns the number of the first. Positions beyond all elements that
// the author can have seen are ignored, so the log depends only on the author's version, and not on the other applied
// commits.
func (o *ordered) do(s *Step, op commit.Op) (first int, inserted bool) {
	if op.Code == commit.OpRevert {
		o.seq.Revert(&s.history.Graph, s.commit, revertTargets(s.history, s.commit))
		return 0, false
	}
	known := o.seq.Known(s.unseen)
	if op.Code == commit.OpDelete {
		o.seq.Delete(&s.history.Graph, s.commit, op.Pos, min(op.Count, known-op.Pos))
		return 0, false
	}
	if op.Pos > known {
		return 0, false
	}
	if op.Code == commit.OpReplace {
		return o.seq.Replace(&s.history.Graph, s.commit, op.Pos, op.Count)
	}
	return o.seq.Insert(&s.history.Graph, s.commit, op.Pos, op.Count)
}

// clear deletes all elements that the author had seen. Concurrent ones have no position in the author's version, and
// stay.
func (o *ordered) clear(s *Step) {
	o.seq.Delete(&s.history.Graph, s.commit, 0, o.seq.Known(s.unseen))
}

func (o *ordered) Spent() bool { return o.seq.Elements() == 0 }

func (o *ordered) order() *ordered { return o }

func (o *ordered) Live() bool { return o.seq.Len() > 0 }

func (o *ordered) Len() int { return o.seq.Len() }

// The log holds the earlier states, so a rollback has no dots to copy.
func (o *ordered) keepOlder(*Rollback, Revision) {}

func (o *ordered) bringBack(loss) {}

func (o *ordered) wasLive(f *Rollback, v Revision) bool { return !o.Spent() && f.length(v.Now) > 0 }

// recorder is a text or list with elements of type E.
type recorder[E comparable] interface {
	// Part returns n elements from pos on.
	Part(pos, n int) []E
	// record makes merge report its changes to e, which may be nil.
	record(e *edits[E])
	splice(Hunk[E]) Splice
}

// sequenceTracker holds the former content of a text or list: the edits since or, once it is detached, a full copy.
type sequenceTracker[E comparable] struct {
	untracked
	edits *edits[E]
	whole []E
}

func recallSequence[E comparable](was *Elements[E]) (_ tracker, err error) {
	t := &sequenceTracker[E]{edits: new(edits[E])}
	if !was.Object.Content.Spent() {
		t.edits.list, err = was.Hunks()
	}
	return t, err
}

func (t *sequenceTracker[E]) watch(o *Object, _ commit.Op) {
	c := o.Content.(recorder[E])
	c.record(t.edits)
	if t.edits != nil {
		t.edits.read = c.Part
	}
}

func (t *sequenceTracker[E]) detach(o *Object) {
	if t.edits != nil {
		t.edits.read = o.Content.(recorder[E]).Part
		t.whole = t.edits.whole(o.Sequence().Len())
		t.edits = nil
	}
}

func (t *sequenceTracker[E]) release(o *Object) { o.Content.(recorder[E]).record(nil) }

func (t *sequenceTracker[E]) report(_ *history.History, o *Object, d *Delta) {
	c := o.Content.(recorder[E])
	for _, k := range t.hunks(o.Sequence().Len(), c.Part) {
		d.Splices = append(d.Splices, c.splice(k))
	}
}

// hunks returns the differences between the former content and the present one, which has n elements.
func (t *sequenceTracker[E]) hunks(n int, read func(pos, n int) []E) []Hunk[E] {
	if t.edits != nil {
		return t.edits.list
	}
	now := read(0, n)
	// The edits are unknown, so everything between the common prefix and suffix counts as changed.
	old := t.whole
	from, end := Same(old, now)
	if len(old) == from+end && len(now) == from+end {
		return nil
	}
	return []Hunk[E]{{Pos: from, N: len(now) - from - end, Back: old[from : len(old)-end]}}
}

// Same returns the lengths of the common prefix, and of the common suffix of the rest.
func Same[E comparable](a, b []E) (front, back int) {
	n := min(len(a), len(b))
	for front < n && a[front] == b[front] {
		front++
	}
	for back < n-front && a[len(a)-1-back] == b[len(b)-1-back] {
		back++
	}
	return front, back
}
