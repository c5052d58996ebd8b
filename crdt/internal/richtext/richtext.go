// Package richtext connects the marks of texts to a document. It reports them with deltas, and writes them in edits.
//
// A text's marks are stored in a map of registers beside it, and merge as such. Package anchor has their encoding and
// finds their present positions, and package marks has the rules of formats.
//
// Read richtext.go first, which reads marks. format.go writes them.
//
// Invariant: the indexes are only a cache, and reads give the same marks without them.
package richtext

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/cursor"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Texts holds an index of the marks of each text that was read.
type Texts struct {
	doc     *core.Doc
	cursors *cursor.Finder

	byText map[*state.Object]*anchor.Index
	trail  *trail.Trail    // that they use
	stale  []*state.Object // texts whose marks were reported before the trail had arrived
}

// New returns the Texts of a document. Call Reset after each replay of the document.
func New(d *core.Doc, cursors *cursor.Finder) *Texts { return &Texts{doc: d, cursors: cursors} }

// Reset drops the indexes.
func (t *Texts) Reset() { *t = Texts{doc: t.doc, cursors: t.cursors} }

// checkTrail drops the indexes when the trail of a compacted history arrives.
func (t *Texts) checkTrail() error {
	found, err := t.cursors.Trail()
	if found != t.trail || t.byText == nil {
		for text := range t.byText {
			t.stale = append(t.stale, text)
		}
		t.trail = found
		t.byText = make(map[*state.Object]*anchor.Index)
	}
	return err
}

// Index returns the index of a text. After an error it lacks the marks from before the horizon.
func (t *Texts) Index(o *state.Object) (*anchor.Index, error) {
	h := t.doc.History
	err := t.checkTrail()
	if t.byText[o] == nil {
		t.byText[o] = anchor.NewIndex(anchor.Text{
			Sequence: o.Sequence(),
			Graph:    &h.Graph,
			Judge:    t.doc.Rules,
			Numbers:  h.Numbered,
			Trail:    t.trail,
			Path:     state.PathKey(o.Names()),
		})
	}
	return t.byText[o], err
}

// HadMarks reports whether a text, which may be nil, has marks or had any since it was loaded.
func (t *Texts) HadMarks(o *state.Object) bool {
	return o != nil && (o.Marks() != nil || t.byText[o] != nil)
}

// Content is [state.State.Content] with the marks of each text.
func (t *Texts) Content(p state.Packing, add func(d state.Delta, left int)) {
	for _, x := range t.byText {
		x.Pause()
	}
	t.doc.State.Content(p, func(d state.Delta, left int) {
		if d.Kind == commit.Text {
			d.Marks = t.nextMarks(t.doc.State.Object(d.Kind, d.Path), d.Splices, nil)
		}
		add(d, left)
	})
}

// Deltas is [state.State.Deltas] with the marks of each text, and with a delta for each text whose marks alone may have
// changed.
func (t *Texts) Deltas() []state.Delta {
	if len(t.byText) > 0 {
		_ = t.checkTrail() // the next call tries again
	}
	written := make(map[*state.Object][]string)
	for _, text := range t.stale {
		written[text] = nil
	}
	t.stale = nil
	for path, kind := range t.doc.State.Noted() {
		at := len(path) - 2
		if at < 0 || kind != commit.Register {
			continue
		}
		if text, ok := (state.Name{Key: path[at], Kind: commit.Map}).MarkedText(); ok {
			o := t.doc.State.Object(commit.Map, path[:at]).Child(text)
			written[o] = append(written[o], path[at+1])
		}
	}
	delete(written, nil)
	return t.withMarks(t.doc.State.Deltas(), written)
}

// withMarks completes deltas, given the IDs of the marks that were written.
func (t *Texts) withMarks(deltas []state.Delta, written map[*state.Object][]string) []state.Delta {
	for i, x := range deltas {
		if x.Kind == commit.Text {
			o := t.doc.State.Object(x.Kind, x.Path)
			deltas[i].Marks = t.nextMarks(o, x.Splices, written[o])
			delete(written, o)
		}
	}
	for o, ids := range written {
		set := t.nextMarks(o, nil, ids)
		if o.Live() {
			deltas = append(deltas, state.Delta{Path: o.Path(), Kind: commit.Text, Change: state.Changed, Marks: set})
		}
	}
	if len(written) > 0 {
		slices.SortFunc(deltas, state.Delta.Compare)
	}
	return deltas
}

// nextMarks returns the marks of a text, which may be nil, after its changes.
func (t *Texts) nextMarks(o *state.Object, splices []state.Splice, written []string) marks.Set {
	h := t.doc.History
	if o == nil || o.Content.Spent() || (o.Marks() == nil && t.byText[o] == nil) {
		return marks.Set{}
	}
	x, _ := t.Index(o) // Deltas tries again
	if !x.Follows() {
		return x.Reset(Registers(h, o.Marks()))
	}
	var registers []anchor.Register
	for _, id := range slices.Sorted(slices.Values(written)) {
		registers = append(registers, registerIn(h, o.Marks(), id))
	}
	return x.Update(movesOf(splices), registers)
}

// Find returns the present marks that a map stores.
func (t *Texts) Find(m *state.Object) ([]marks.Mark, error) {
	text, _ := m.Name.MarkedText()
	o := m.Parent.Child(text)
	if o == nil || o.Content.Spent() {
		return nil, nil
	}
	x, err := t.Index(o)
	return x.Find(Registers(t.doc.History, m)), err
}
