package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Two twins may each have absorbed a third. Their receipts then meet in the page, where those of one lose. Its merges
// stand in that twin, so nobody withdraws them. The page reads the twin without their insertions instead.

// omissions returns the keys of the twin's own merges that have lost in the page.
func omissions(page, twin *core.Doc) (keys []receipt.Key) {
	for _, record := range receipt.All(page.State.Root, page.ID) {
		for _, lost := range record.Pending(twin.ID) {
			keys = append(keys, lost.Key)
		}
	}
	return keys
}

// omit removes from the value of a text or list what some merges have inserted.
func (v *value) omit(d *core.Doc, o *state.Object, merges []receipt.Key) error {
	if len(merges) == 0 || (o.Name.Kind != commit.Text && o.Name.Kind != commit.List) {
		return nil
	}
	all := v.elements
	if o.Name.Kind == commit.Text {
		all = strings.Split(v.data, "")
	}

	read := d.Reader()
	var kept units
	var splices []marks.Splice
	for _, s := range o.Sequence().Outline(&d.History.Graph, d.Rules) {
		if _, key, ok := receipt.ParseMarker(markerOf(d, read, s.Inserted)); ok && slices.Contains(merges, key) {
			splices = append(splices, marks.Splice{Pos: len(kept), Old: s.Width()})
		} else {
			kept = append(kept, all[s.Pos:s.Pos+s.Width()]...)
		}
	}

	if o.Name.Kind == commit.List {
		v.elements = kept
	} else {
		v.data, v.marks = strings.Join(kept, ""), byID(v.movedMarks(splices))
	}
	return read.Err
}
