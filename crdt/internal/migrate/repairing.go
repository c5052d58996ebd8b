package migrate

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// repairing gives package repair its access to a document.
type repairing struct {
	*core.Reader
	doc   *core.Doc
	texts *richtext.Texts
	tx    *edit.Tx
}

func (r repairing) AuthorOf(n int) commit.Author     { return r.doc.History.AuthorOf(n) }
func (r repairing) Beats(a, b int) bool              { return r.doc.History.Beats(a, b) }
func (r repairing) IsVoid(version []int, n int) bool { return r.doc.Rules.IsVoid(version, n) }
func (r repairing) MarkOf(n int) string              { return r.Marker(n) }

func (r repairing) Record(twin string) receipt.Record {
	return receipt.Read(r.doc.State.Root, r.doc.ID, twin)
}

func (r repairing) Object(path []state.Name) *repair.Object {
	return export(r.doc.History, r.doc.State.Root.Descend(path))
}

// Content implements repair.State. It rebuilds the document at a version, and flattens its maps into leaves with their
// paths. Package repair learns from them which values an author had seen.
func (r repairing) Content(version []int) (leaves []repair.Leaf) {
	past, err := r.doc.Replay(version)
	if err != nil {
		r.Fail(err)
		return nil
	}

	var add func(m *state.Object, path []state.Name)
	add = func(m *state.Object, path []state.Name) {
		for _, o := range m.Children() {
			at := append(slices.Clip(path), o.Name)
			if o.Name.Kind != commit.Map {
				leaves = append(leaves, export(past.History, o).Leaf(at))
			} else if !o.IsDeleted(past.History) {
				add(o, at)
			}
		}
	}
	add(past.State.Root, nil)
	return leaves
}

// export describes an object, which may be nil.
func export(h *history.History, o *state.Object) *repair.Object {
	if o == nil {
		return nil
	}
	convert := func(dots []state.Dot) (list []repair.Dot) {
		for _, d := range dots {
			list = append(list, repair.Dot(d))
		}
		return list
	}
	found := &repair.Object{Kind: o.Name.Kind, Live: o.Live(), Made: convert(o.Made)}
	switch c := o.Content.(type) {
	case *state.Counter:
		found.Dots = convert(c.Dots)
	case *state.Register:
		found.Dots = convert(c.Sorted(h))
	case state.Sequence:
		found.Part = c.Data
		found.Len = c.Len()
	}
	return found
}

func (r repairing) Outline(path []state.Name) []sequence.Stretch {
	h := r.doc.History
	return r.doc.State.Root.Descend(path).Sequence().Outline(&h.Graph, r.doc.Rules)
}

func (r repairing) Begin(path []state.Name, marker string) bool {
	r.tx.Marker = marker
	p := r.tx.PathOf(path)
	return len(r.tx.Ops(p)) == 0 && !p.Cleared
}

func (r repairing) Add(path []state.Name, op commit.Op) { r.tx.Do(r.tx.PathOf(path), op) }

func (r repairing) Rebase(path []state.Name, theirs, edits []sequence.Run, edited []rune) {
	r.tx.Carry(r.tx.PathOf(path), theirs, edits, edited)
}

func (r repairing) MoveMarks(path []state.Name, to map[int]anchor.Place) {
	p := r.tx.PathOf(path)
	o := r.tx.Find(p)
	if o.Marks() == nil {
		return
	}
	x, err := r.texts.Index(o)
	r.Fail(err)
	richtext.Write(r.tx, p.Parent, o.Marks().Name, x.Carry(richtext.Registers(r.doc.History, o.Marks()), r.tx.Ops(p), to)...)
}
