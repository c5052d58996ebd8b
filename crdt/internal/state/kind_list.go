package state

import (
	"iter"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// List is the content of a List.
type List struct {
	ordered
	values column
	fresh  []string // those of elements from first on, which are not merged yet
	first  int
	edits  *edits[string] // since Deltas was called, if it changed
}

func (l *List) do(s *Step, op commit.Op) {
	first, ok := l.ordered.do(s, op)
	if !ok {
		return
	}
	if len(l.fresh) == 0 {
		l.first = first
	}
	l.fresh = append(l.fresh, valuesOf(op)...)
}

func (l *List) merge(g *causal.Graph, judge sequence.Judge) {
	l.seq.Merge(g, judge, l)
	l.fresh = nil
}

func (l *List) restore(f *Rollback, o *Object) error {
	null, _ := commit.AppendValue(nil, nil) // it is always valid
	r := &restoring[string]{Sink: l, fresh: l.seq.Elements() - len(l.fresh), elements: ListElements(f, o), put: l.put, filler: string(null)}
	err := r.merge()
	l.fresh = nil
	return err
}

// Insert implements sequence.Sink.
func (l *List) Insert(pos, first, n int) { l.put(pos, l.fresh[first-l.first:first-l.first+n]) }

func (l *List) put(pos int, values []string) {
	l.values.Insert(pos, values)
	if l.edits != nil {
		l.edits.insert(pos, len(values))
	}
}

// Delete implements sequence.Sink.
func (l *List) Delete(pos, n int) {
	if l.edits != nil {
		l.edits.delete(pos, n)
	}
	l.values.Delete(pos, n)
}

// Part returns n values from pos on.
func (l *List) Part(pos, n int) []string { return l.values.Part(pos, n) }

func (l *List) Data(pos, n int) string { return strings.Join(l.Part(pos, n), "") }

// After returns the encoded values after some further operations. The list may be nil.
func (l *List) After(ops []commit.Op) (all []string) {
	if l != nil {
		all = l.Part(0, l.values.Len())
	}
	for _, op := range ops {
		switch op.Code {
		case commit.OpInsert:
			all = slices.Insert(all, op.Pos, valuesOf(op)...)
		case commit.OpDelete:
			all = slices.Delete(all, op.Pos, op.Pos+op.Count)
		case commit.OpReplace:
			copy(all[op.Pos:], valuesOf(op))
		}
	}
	return all
}

// valuesOf returns the encoded values of an operation on a list.
func valuesOf(op commit.Op) (list []string) {
	for _, v := range commit.Values(op.Data) {
		list = append(list, string(v))
	}
	return list
}

func (l *List) View(*history.History) any {
	return Values(l.Part(0, l.values.Len()))
}

func (l *List) dump(_ *history.History, floor int, b []byte) []byte {
	for v := range l.values.All() {
		b = append(b, v...)
	}
	return b
}

// Values decodes encoded values.
func Values(list []string) []any {
	values := make([]any, len(list))
	for i, v := range list {
		values[i] = commit.Value([]byte(v))
	}
	return values
}

func (l *List) overhead() int { return sequenceWeight + valueWeight*l.seq.Elements() }

func (l *List) addBlobs(found *Roots) {
	for value := range l.values.All() {
		found.Add([]byte(value))
	}
}

func (l *List) encode(w *writer) {
	w.Data = l.seq.Append(w.Data, &w.Graph, w.Number)
	w.Uint(l.values.Len())
	for v := range l.values.All() {
		w.Data = pack.AppendSized(w.Data, v)
	}
}

func (l *List) decode(r *restorer, _ *Object, _ int) {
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

func (l *List) foldInto(to *Object, _ *history.History) {
	folded := to.Content.(*List)
	folded.seq.Begin(l.seq.Len())
	folded.values.Insert(0, l.Part(0, l.values.Len()))
}

func (l *List) Pieces(data []byte) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		values := commit.Values(data)
		for len(values) > 0 {
			n := 1
			size := len(values[0])
			for n < len(values) && size+len(values[n]) <= PieceMax {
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

// ListElements returns a reader of a list's present and deleted values, which are encoded.
func ListElements(f *Rollback, o *Object) *Elements[string] {
	return &Elements[string]{rollback: f, Object: o, names: o.Names(),
		Read:  func(o *Object, pos, n int) []string { return o.Content.(*List).Part(pos, n) },
		split: valuesOf}
}

func (l *List) track(*history.History, bool) tracker {
	return &sequenceTracker[string]{edits: new(edits[string])}
}

func (l *List) recall(f *Rollback, v Revision, _ bool) (tracker, error) {
	return recallSequence(ListElements(f, v.Now))
}

func (l *List) record(e *edits[string]) { l.edits = e }

func (l *List) splice(k Hunk[string]) Splice {
	return Splice{Pos: k.Pos, OldValues: Values(k.old()), NewValues: Values(l.Part(k.Pos, k.N))}
}

func (l *List) describe(h *history.History, d *Delta) {
	d.Splices = []Splice{{NewValues: l.View(h).([]any)}}
}
