package state

import (
	"iter"
	"sort"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rope"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Text is the content of a Text.
type Text struct {
	ordered
	rope  rope.Rope
	fresh fresh
	edits *edits[rune] // since Deltas was called, if it changed
}

func (t *Text) do(s *Step, op commit.Op) {
	if first, ok := t.ordered.do(s, op); ok {
		t.fresh.add(first, op.Count, op.Data)
	}
}

// merge brings the text up to date.
func (t *Text) merge(g *causal.Graph, judge sequence.Judge) {
	t.seq.Merge(g, judge, t)
	t.fresh.clear()
}

func (t *Text) restore(f *Rollback, o *Object) error {
	r := &restoring[rune]{Sink: t, fresh: t.seq.Elements(), elements: TextElements(f, o), filler: utf8.RuneError}
	r.put = func(pos int, runes []rune) { t.put(pos, []byte(string(runes)), len(runes)) }
	if len(t.fresh.places) > 0 {
		r.fresh = t.fresh.places[0].element
	}
	defer t.fresh.clear()
	return r.merge()
}

// Insert implements sequence.Sink.
func (t *Text) Insert(pos, first, n int) { t.put(pos, t.fresh.part(first, n), n) }

// put inserts n code points.
func (t *Text) put(pos int, data []byte, n int) {
	t.rope.Insert(pos, data)
	if t.edits != nil {
		t.edits.insert(pos, n)
	}
}

// Delete implements sequence.Sink.
func (t *Text) Delete(pos, n int) {
	if t.edits != nil {
		t.edits.delete(pos, n)
	}
	t.rope.Delete(pos, n)
}

// Part returns n code points from pos on.
func (t *Text) Part(pos, n int) []rune { return []rune(t.rope.Part(pos, n)) }

func (t *Text) Data(pos, n int) string { return t.rope.Part(pos, n) }

// String returns the text.
func (t *Text) String() string { return t.rope.String() }

// After returns the text after some further operations. The text may be nil.
func (t *Text) After(ops []commit.Op) string {
	if t != nil && len(ops) == 0 {
		return t.rope.String()
	}
	var r rope.Rope
	if t != nil {
		r.Insert(0, t.rope.Append(nil, 0, t.seq.Len()))
	}
	for _, op := range ops {
		switch op.Code {
		case commit.OpInsert:
			r.Insert(op.Pos, op.Data)
		case commit.OpDelete:
			r.Delete(op.Pos, op.Count)
		}
	}
	return r.String()
}

// Convert converts a position between units.
func (t *Text) Convert(pos int, from, to rope.Unit) int { return t.rope.Convert(pos, from, to) }

func (t *Text) View(*history.History) any { return t.rope.String() }

func (t *Text) dump(_ *history.History, floor int, b []byte) []byte {
	return append(b, t.rope.String()...)
}

func (t *Text) overhead() int { return sequenceWeight }

func (t *Text) addBlobs(*Roots) {}

func (t *Text) encode(w *writer) {
	w.Data = t.seq.Append(w.Data, &w.Graph, w.Number)
	w.Data = pack.AppendSized(w.Data, t.rope.String())
}

func (t *Text) decode(r *restorer, _ *Object, _ int) {
	r.sequence(&t.ordered)
	s := r.Sized()
	if utf8.Valid(s) {
		t.rope.Insert(0, s)
	}
	if t.rope.Len(rope.Bytes) != len(s) || t.rope.Len(rope.Runes) != t.seq.Len() {
		r.Fail("text length mismatch")
	}
}

func (t *Text) foldInto(to *Object, _ *history.History) {
	folded := to.Content.(*Text)
	folded.seq.Begin(t.seq.Len())
	folded.rope.Insert(0, []byte(t.rope.String()))
}

func (t *Text) Pieces(data []byte) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		for len(data) > 0 {
			size := min(len(data), PieceMax)
			for size < len(data) && !utf8.RuneStart(data[size]) {
				size--
			}
			if !yield(data[:size], utf8.RuneCount(data[:size])) {
				return
			}
			data = data[size:]
		}
	}
}

// TextElements returns a reader of a text's present and deleted code points.
func TextElements(f *Rollback, o *Object) *Elements[rune] {
	return &Elements[rune]{rollback: f, Object: o, names: o.Names(),
		Read:  func(o *Object, pos, n int) []rune { return o.Content.(*Text).Part(pos, n) },
		split: func(op commit.Op) []rune { return []rune(string(op.Data)) }}
}

func (t *Text) track(*history.History, bool) tracker {
	return &sequenceTracker[rune]{edits: new(edits[rune])}
}

func (t *Text) recall(f *Rollback, v Revision, _ bool) (tracker, error) {
	return recallSequence(TextElements(f, v.Now))
}

func (t *Text) record(e *edits[rune]) { t.edits = e }

func (t *Text) splice(k Hunk[rune]) Splice {
	return Splice{Pos: k.Pos, Old: string(k.old()), New: t.rope.Part(k.Pos, k.N)}
}

func (t *Text) describe(_ *history.History, d *Delta) { d.Splices = []Splice{{New: t.rope.String()}} }

// fresh is inserted text that is not merged yet. Its elements have consecutive numbers.
type fresh struct {
	data   []byte
	places []place // where insertions begin, and where the last one ends
}

// place is the byte offset of an element in fresh text.
type place struct{ element, at int }

// freshKept is the capacity in bytes up to which the buffer is reused after a merge.
const freshKept = 256

// add adds n code points, numbered from first on.
func (f *fresh) add(first, n int, data []byte) {
	if len(f.places) == 0 {
		f.places = append(f.places, place{first, 0})
	}
	k := len(f.places) - 1
	ascii := n == len(data) && k > 0 && isASCII(f.places[k-1], f.places[k])
	f.data = append(f.data, data...)
	end := place{first + n, len(f.data)}
	if ascii { // it needs no place of its own
		f.places[k] = end
	} else {
		f.places = append(f.places, end)
	}
}

func (f *fresh) clear() {
	if cap(f.data) > freshKept {
		*f = fresh{}
	}
	f.data = f.data[:0]
	f.places = f.places[:0]
}

// part returns the text of n elements from number first on. It is valid until the next add.
func (f *fresh) part(first, n int) []byte { return f.data[f.offset(first):f.offset(first+n)] }

// offset returns the byte offset of an element, or of the end.
func (f *fresh) offset(element int) int {
	i := sort.Search(len(f.places), func(i int) bool { return f.places[i].element > element }) - 1
	p := f.places[i]
	k := element - p.element
	if k == 0 || isASCII(p, f.places[i+1]) {
		return p.at + k
	}
	for range k {
		_, size := utf8.DecodeRune(f.data[p.at:])
		p.at += size
	}
	return p.at
}

// isASCII reports whether all code points between two places take one byte.
func isASCII(from, to place) bool { return to.element-from.element == to.at-from.at }
