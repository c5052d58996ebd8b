package crdt

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Marks is the formats of a text, which programs read and edit through package crdt/app. They are stored in a map of
// registers beside the text, and merge as such: see internal/anchor.
type Marks = marks.Set

// markIndexes is a cache that lasts as long as its history.
type markIndexes struct {
	byText map[*object]*anchor.Index
	trail  *trail.Trail // that they use
	stale  []*object    // texts whose marks were reported before the trail had arrived
}

func marksName(text string) name { return name{marks.KeyPrefix + text, commit.Map} }

// markedText returns the name of the text whose marks a map holds. ok is false for any other object.
func (n name) markedText() (text name, ok bool) {
	key, ok := strings.CutPrefix(n.key, marks.KeyPrefix)
	return name{key, commit.Text}, ok && n.kind == commit.Map
}

// marks returns the map with a text's marks, or nil.
func (o *object) marks() *object { return o.parent.child(marksName(o.name.key)) }

// markIn returns one register of a map of marks, which may be nil.
func (h *history) markIn(m *object, id string) anchor.Register {
	o := m.child(name{id, commit.Register})
	if !o.isThere() {
		return anchor.Register{ID: id}
	}
	winner := o.content.(*register).sorted(h)[0]
	return anchor.Register{ID: id, Value: winner.value, Commit: winner.commit}
}

func (h *history) marksIn(m *object) (list []anchor.Register) {
	if m == nil {
		return nil
	}
	for _, o := range m.content.(*mapping).sorted() {
		if o.name.kind == commit.Register {
			list = append(list, h.markIn(m, o.name.key))
		}
	}
	return list
}

// losersIn returns the values in a map of marks, which may be nil, that concurrent ones hide.
func (h *history) losersIn(m *object) (list []anchor.Register) {
	if m == nil {
		return nil
	}
	for _, o := range m.content.(*mapping).sorted() {
		if r, ok := o.content.(*register); ok && len(r.dots) > 1 {
			for _, d := range r.sorted(h)[1:] {
				list = append(list, anchor.Register{ID: o.name.key, Value: d.value, Commit: d.commit})
			}
		}
	}
	return list
}

// checkMarksTrail drops the indexes when the trail of a compacted history arrives.
func (d *Doc) checkMarksTrail() error {
	cache := &d.history.marks
	t, err := d.baseTrail()
	if t != cache.trail || cache.byText == nil {
		for text := range cache.byText {
			cache.stale = append(cache.stale, text)
		}
		cache.trail = t
		cache.byText = make(map[*object]*anchor.Index)
	}
	return err
}

// markIndex returns the index of a text. After an error it lacks the marks from before the horizon.
func (d *Doc) markIndex(o *object) (*anchor.Index, error) {
	h := d.history
	err := d.checkMarksTrail()
	if h.marks.byText[o] == nil {
		h.marks.byText[o] = anchor.NewIndex(anchor.Text{
			Sequence: &o.order().seq,
			Graph:    &h.graph,
			Judge:    h,
			Numbers:  h.numbered,
			Trail:    h.marks.trail,
			Path:     pathKey(o.names()),
		})
	}
	return h.marks.byText[o], err
}

// MarkedContent is Content with the Marks of each text. Edits must be sealed.
func (d *Doc) MarkedContent() []Delta {
	for _, x := range d.history.marks.byText {
		x.Pause()
	}
	return d.withMarks(d.Content(), nil)
}

// MarkedDeltas is Deltas with the Marks of each text, and with a delta for each text whose marks alone may have changed.
// Edits must be sealed. After a call of Deltas, call MarkedContent first.
func (d *Doc) MarkedDeltas() []Delta {
	cache := &d.history.marks
	if len(cache.byText) > 0 {
		_ = d.checkMarksTrail() // the next call tries again
	}
	written := make(map[*object][]string)
	for _, text := range cache.stale {
		written[text] = nil
	}
	cache.stale = nil
	for _, n := range d.notes {
		at := len(n.path) - 2
		if at < 0 || n.kind != commit.Register {
			continue
		}
		if text, ok := (name{n.path[at], commit.Map}).markedText(); ok {
			o := d.object(commit.Map, n.path[:at]).child(text)
			written[o] = append(written[o], n.path[at+1])
		}
	}
	delete(written, nil)
	return d.withMarks(d.Deltas(), written)
}

// withMarks completes deltas, given the IDs of the marks that were written.
func (d *Doc) withMarks(deltas []Delta, written map[*object][]string) []Delta {
	for i, x := range deltas {
		if x.Kind == commit.Text {
			o := d.object(x.Kind, x.Path)
			deltas[i].Marks = d.nextMarks(o, x.Splices, written[o])
			delete(written, o)
		}
	}
	for o, ids := range written {
		set := d.nextMarks(o, nil, ids)
		if o.live() {
			deltas = append(deltas, Delta{Path: o.path(), Kind: commit.Text, Change: Changed, Marks: set})
		}
	}
	if len(written) > 0 {
		slices.SortFunc(deltas, Delta.compare)
	}
	return deltas
}

// nextMarks returns the marks of a text, which may be nil, after its changes.
func (d *Doc) nextMarks(o *object, splices []Splice, written []string) Marks {
	h := d.history
	if o == nil || o.content.spent() || (o.marks() == nil && h.marks.byText[o] == nil) {
		return Marks{}
	}
	x, _ := d.markIndex(o) // MarkedDeltas tries again
	if !x.Follows() {
		return x.Reset(h.marksIn(o.marks()))
	}
	var registers []anchor.Register
	for _, id := range slices.Sorted(slices.Values(written)) {
		registers = append(registers, h.markIn(o.marks(), id))
	}
	return x.Update(movesOf(splices), registers)
}

// findMarks returns the present marks that a map stores.
func (d *Doc) findMarks(m *object) ([]marks.Mark, error) {
	text, _ := m.name.markedText()
	o := m.parent.child(text)
	if o == nil || o.content.spent() {
		return nil, nil
	}
	x, err := d.markIndex(o)
	return x.Find(d.history.marksIn(m)), err
}
