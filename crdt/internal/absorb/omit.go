package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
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
		v.omitted = splices
	}
	return read.Err
}

// The twin's history no longer shows a merge that is compacted, and has never shown one into a further twin. The lines of
// those can be told only by their content: the page has them a second time, from the merges that have won.

// isPassedOn reports whether the page has content of the twin through another, in whose passage that lies.
func (m *merging) isPassedOn() bool {
	page := receipt.Key(m.tx.Doc().ID[:])
	return slices.ContainsFunc(m.record.Standing, func(r receipt.Receipt) bool { return r.Page != page })
}

// rivalMerges returns the markers of the page's merges that have brought a third's text too, if the twin's cannot be omitted.
func (m *merging) rivalMerges() map[string]bool {
	page, read := m.tx.Doc(), m.twin.Reader()
	records := receipt.All(page.State.Root, page.ID)
	winners := make(map[string]bool)
	for _, third := range records {
		isUntraced := func(r receipt.Receipt) bool {
			_, hasLost := third.Loser(third.Marker(r.Key))
			return hasLost && (m.isPassedOn() || markerOf(m.twin, read, r.Commit) != third.Marker(r.Key))
		}
		if !slices.ContainsFunc(receipt.Read(m.twin.State.Root, m.twin.ID, third.Twin).Standing, isUntraced) {
			continue
		}
		for _, r := range third.Standing {
			twin, _, _ := receipt.ParseMarker(m.markerOf(r.Commit))
			winners[twin] = twin != m.record.Twin
		}
	}
	m.read.Fail(read.Err)

	markers := make(map[string]bool)
	for _, record := range records {
		for _, r := range record.Standing {
			if winners[record.Twin] {
				markers[record.Marker(r.Key)] = true
			}
		}
	}
	return markers
}

// doubtfulMerges returns a test for the commits whose lines a twin without a base must not take for its own. Those of a
// merge of another twin may stem from a third, and go once the receipts that this merge brings have won.
func (m *merging) doubtfulMerges() func(n int) bool {
	if !m.base.isUnknown || !receipt.HasAny(m.twin.State.Root) {
		return func(int) bool { return false }
	}
	own := map[string]bool{m.record.Twin: true}
	for _, r := range m.record.Standing {
		twin, _, _ := receipt.ParseMarker(m.markerOf(r.Commit))
		own[twin] = true
	}
	return func(n int) bool {
		twin, _, isMerge := receipt.ParseMarker(m.markerOf(n))
		return isMerge && !own[twin]
	}
}

// dropRepeats deletes those lines of the passage that rival merges have brought too, unless they are blank or edited.
func (m *merging) dropRepeats(p *edit.Path, l layout) {
	spare := make(map[string]int)
	for _, key := range l.lines(l.rivals).keys {
		spare[key]++
	}

	w := &rewriter{tx: m.tx, path: p}
	own := l.lines(l.copies.units)
	for i, key := range own.keys {
		at := l.copies.at[own.starts[i]:own.starts[i+1]]
		isIntact := slices.Min(at) >= 0 && at[len(at)-1]-at[0] == len(at)-1
		isBlank := l.isText && strings.TrimSpace(key) == ""
		if spare[key] > 0 && isIntact && !isBlank {
			spare[key]--
			w.delete(at)
		}
	}
}
