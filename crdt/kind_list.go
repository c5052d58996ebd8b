package crdt

import (
	"iter"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/column"
	"github.com/p2pnode/p2pnode/crdt/pack"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// List edits a list of values.
type List struct {
	tx *Tx
	at *path
}

// List returns the list under key.
func (m Keys) List(key string) List { return List{m.tx, m.child(key, commit.List)} }

// Len returns the number of values.
func (l List) Len() int { return l.at.known().length }

// Make keeps the list in the document while it is empty, until it is removed.
func (l List) Make() { l.tx.keep(l.at) }

// Insert inserts values at position pos.
func (l List) Insert(pos int, values ...any) {
	var data []byte
	for _, v := range values {
		var err error
		if data, err = commit.AppendValue(data, v); err != nil {
			l.tx.fail("%w", err)
			return
		}
	}
	if len(values) > 0 {
		l.tx.replace(l.at)
	}
	l.tx.insert(l.at, pos, len(values), data)
}

// Delete deletes n values starting at pos.
func (l List) Delete(pos, n int) { l.tx.delete(l.at, pos, n) }

// Values returns the list's values.
func (l List) Values() []any {
	var all []string
	if before, ok := l.tx.have(l.at).(*list); ok {
		all = before.part(0, before.values.Len())
	}
	for _, op := range l.tx.ops(l.at) {
		if op.Code == commit.OpDelete {
			all = slices.Delete(all, op.Pos, op.Pos+op.Count)
			continue
		}
		for i, v := range commit.Values(op.Data) {
			all = slices.Insert(all, op.Pos+i, string(v))
		}
	}
	return values(all)
}

// list is the content of a List.
type list struct {
	ordered
	values column.Column
	fresh  []string // those of elements from first on, which are not merged yet
	first  int
	edits  *edits[string] // since Deltas was called, if it changed
}

func (l *list) do(s *step, op commit.Op) {
	first, ok := l.ordered.do(s, op)
	if !ok {
		return
	}
	if len(l.fresh) == 0 {
		l.first = first
	}
	for _, v := range commit.Values(op.Data) {
		l.fresh = append(l.fresh, string(v))
	}
}

func (l *list) merge(h *history) {
	l.seq.Merge(&h.graph, h, l)
	l.fresh = nil
}

// Insert implements sequence.Sink.
func (l *list) Insert(pos, first, n int) {
	l.values.Insert(pos, l.fresh[first-l.first:first-l.first+n])
	if l.edits != nil {
		l.edits.insert(pos, n)
	}
}

// Delete implements sequence.Sink.
func (l *list) Delete(pos, n int) {
	if l.edits != nil {
		l.edits.delete(pos, n)
	}
	l.values.Delete(pos, n)
}

// part returns n values from pos on.
func (l *list) part(pos, n int) []string { return l.values.Part(pos, n) }

func (l *list) view(*history) any {
	return values(l.part(0, l.values.Len()))
}

func (l *list) dump(_ *history, b []byte) []byte {
	for v := range l.values.All() {
		b = append(b, v...)
	}
	return b
}

// values decodes encoded values.
func values(list []string) []any {
	values := make([]any, len(list))
	for i, v := range list {
		values[i] = commit.Value([]byte(v))
	}
	return values
}

func (l *list) overhead() int { return sequenceWeight + valueWeight*l.seq.Elements() }

func (l *list) addBlobs(found *roots) {
	for value := range l.values.All() {
		found.add([]byte(value))
	}
}

func (l *list) encode(w *writer) {
	w.b = l.seq.Append(w.b, &w.graph, w.number)
	w.uint(l.values.Len())
	for v := range l.values.All() {
		w.b = pack.AppendSized(w.b, v)
	}
}

func (l *list) decode(r *restorer, _ *object, _ int) {
	r.sequence(&l.ordered)
	var values []string
	for range r.Count(2) {
		values = append(values, r.value())
	}
	if len(values) != l.seq.Len() {
		r.Fail("list length mismatch")
		return
	}
	l.values.Insert(0, values)
}

func (l *list) foldInto(to *object, _ *history) {
	folded := to.content.(*list)
	folded.seq.Begin(l.seq.Len())
	folded.values.Insert(0, l.part(0, l.values.Len()))
}

func (l *list) fork(to *copying, names []name) { to.appendPieces(l, names, l.dump(nil, nil)) }

func (l *list) pieces(data []byte) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		values := commit.Values(data)
		for len(values) > 0 {
			n := 1
			size := len(values[0])
			for n < len(values) && size+len(values[n]) <= pieceMax {
				size += len(values[n])
				n++
			}
			if !yield(data[:size], n) {
				return
			}
			data = data[size:]
			values = values[n:]
		}
	}
}

func (f *rollback) values(o *object) *inserted[string] {
	return &inserted[string]{rollback: f, object: o, names: o.names(),
		read: func(o *object, pos, n int) []string { return o.content.(*list).part(pos, n) },
		split: func(op commit.Op) (list []string) {
			for _, v := range commit.Values(op.Data) {
				list = append(list, string(v))
			}
			return list
		}}
}

func (l *list) revert(r *reverting, tx *Tx, p *path, v revision) {
	replace(r, r.values(v.now), l.part, func(pos int, old, new []string) {
		tx.delete(p, pos, len(old))
		tx.insertPieces(l, p, pos, []byte(strings.Join(new, "")))
	})
}

func (l *list) afterTransition(f *rollback, o *object) []sequence.Part {
	return f.values(o).afterTransition(func(value string, _ anchor.Locus) string { return value })
}

func (l *list) findCopy(f *rollback, o *object, c Cursor) (int, bool) {
	return findCopyIn(f.values(o), c)
}

func (l *list) track(*history, bool) tracker {
	return &sequenceTracker[string]{edits: new(edits[string])}
}

func (l *list) recall(f *rollback, v revision, _ bool) (tracker, error) {
	return recallSequence(f.values(v.now))
}

func (l *list) record(e *edits[string]) { l.edits = e }

func (l *list) splice(k hunk[string]) Splice {
	return Splice{Pos: k.pos, OldValues: values(k.old()), NewValues: values(l.part(k.pos, k.n))}
}

func (l *list) describe(h *history, d *Delta) { d.Splices = []Splice{{NewValues: l.view(h).([]any)}} }
