package crdt

import (
	"iter"
	"sort"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
	"github.com/p2pnode/p2pnode/crdt/rope"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// Text edits a text. Positions count Unicode code points.
type Text struct {
	tx *Tx
	at *path
}

// Text returns the text under key.
func (m Keys) Text(key string) Text { return Text{m.tx, m.child(key, commit.Text)} }

// Len returns the number of code points.
func (t Text) Len() int { return t.at.known().length }

// Before returns the text as it was before the Tx.
func (t Text) Before() string {
	if o := t.tx.find(t.at); o != nil {
		return o.content.(*text).rope.String()
	}
	return ""
}

// Make keeps the text in the document while it is empty, until it is removed.
func (t Text) Make() { t.tx.keep(t.at) }

// Insert inserts s, which must be valid UTF-8, at position pos.
func (t Text) Insert(pos int, s string) {
	if !utf8.ValidString(s) {
		t.tx.fail("insert in %q: the text is not valid UTF-8: %w", t.at.known().name.key, commit.ErrMalformed)
		return
	}
	if s != "" {
		t.tx.replace(t.at)
	}
	t.tx.insert(t.at, pos, utf8.RuneCountInString(s), []byte(s))
}

// Delete deletes n code points starting at pos.
func (t Text) Delete(pos, n int) { t.tx.delete(t.at, pos, n) }

// String returns the text.
func (t Text) String() string {
	var r rope.Rope
	if before, ok := t.tx.have(t.at).(*text); ok {
		if len(t.at.edits) == 0 {
			return before.rope.String()
		}
		r.Insert(0, before.rope.Append(nil, 0, before.seq.Len()))
	}
	for _, op := range t.tx.ops(t.at) {
		switch op.Code {
		case commit.OpInsert:
			r.Insert(op.Pos, op.Data)
		case commit.OpDelete:
			r.Delete(op.Pos, op.Count)
		}
	}
	return r.String()
}

// text is the content of a Text.
type text struct {
	ordered
	rope  rope.Rope
	fresh fresh
	edits *edits[rune] // since Deltas was called, if it changed
}

func (t *text) do(s *step, op commit.Op) {
	if first, ok := t.ordered.do(s, op); ok {
		t.fresh.add(first, op.Count, op.Data)
	}
}

// merge brings the text up to date.
func (t *text) merge(h *history) {
	t.seq.Merge(&h.graph, h, t)
	t.fresh.clear()
}

// Insert implements sequence.Sink.
func (t *text) Insert(pos, first, n int) {
	t.rope.Insert(pos, t.fresh.part(first, n))
	if t.edits != nil {
		t.edits.insert(pos, n)
	}
}

// Delete implements sequence.Sink.
func (t *text) Delete(pos, n int) {
	if t.edits != nil {
		t.edits.delete(pos, n)
	}
	t.rope.Delete(pos, n)
}

// part returns n code points from pos on.
func (t *text) part(pos, n int) []rune { return []rune(t.rope.Part(pos, n)) }

func (t *text) view(*history) any { return t.rope.String() }

func (t *text) dump(_ *history, b []byte) []byte { return append(b, t.rope.String()...) }

func (t *text) overhead() int { return sequenceWeight }

func (t *text) addBlobs(*roots) {}

func (t *text) encode(w *writer) {
	w.b = t.seq.Append(w.b, &w.graph, w.number)
	w.b = pack.AppendSized(w.b, t.rope.String())
}

func (t *text) decode(r *restorer, _ *object, _ int) {
	r.sequence(&t.ordered)
	s := r.Sized()
	if utf8.Valid(s) {
		t.rope.Insert(0, s)
	}
	if t.rope.Len(rope.Bytes) != len(s) || t.rope.Len(rope.Runes) != t.seq.Len() {
		r.Fail("text length mismatch")
	}
}

func (t *text) foldInto(to *object, _ *history) {
	folded := to.content.(*text)
	folded.seq.Begin(t.seq.Len())
	folded.rope.Insert(0, []byte(t.rope.String()))
}

func (t *text) fork(to *copying, names []name) { to.appendPieces(t, names, []byte(t.rope.String())) }

func (t *text) pieces(data []byte) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		for len(data) > 0 {
			size := min(len(data), pieceMax)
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

func (f *rollback) letters(o *object) *inserted[rune] {
	return &inserted[rune]{rollback: f, object: o, names: o.names(),
		read:  func(o *object, pos, n int) []rune { return o.content.(*text).part(pos, n) },
		split: func(op commit.Op) []rune { return []rune(string(op.Data)) }}
}

func (t *text) revert(r *reverting, tx *Tx, p *path, v revision) {
	replace(r, r.letters(v.now), t.part, func(pos int, old, new []rune) {
		tx.delete(p, pos, len(old))
		tx.insertPieces(t, p, pos, []byte(string(new)))
	})
}

func (t *text) afterTransition(f *rollback, o *object) []sequence.Part {
	return f.letters(o).afterTransition(f.embedNames(o))
}

func (t *text) findCopy(f *rollback, o *object, c Cursor) (int, bool) {
	return findCopyIn(f.letters(o), c)
}

func (t *text) track(*history, bool) tracker { return &sequenceTracker[rune]{edits: new(edits[rune])} }

func (t *text) recall(f *rollback, v revision, _ bool) (tracker, error) {
	return recallSequence(f.letters(v.now))
}

func (t *text) record(e *edits[rune]) { t.edits = e }

func (t *text) splice(k hunk[rune]) Splice {
	return Splice{Pos: k.pos, Old: string(k.old()), New: t.rope.Part(k.pos, k.n)}
}

func (t *text) describe(_ *history, d *Delta) { d.Splices = []Splice{{New: t.rope.String()}} }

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
