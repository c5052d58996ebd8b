package absorb

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// The twin's passage goes first, since a format at the end of the page's text would grow over it. A later merge makes
// the twin's changes in that passage, among the page's own.

func (m *merging) text(p *edit.Path, was, now value) {
	isSame := was.data == now.data && maps.EqualFunc(was.marks, now.marks, haveSameRange)
	if isSame && !m.mayBeOff(p) {
		return
	}
	l := m.layoutOf(p, strings.Split(m.own(p).data, ""), true)
	wanted := units(strings.Split(now.data, ""))

	// An equal text counts once. But if the twin has absorbed another, the page's text may stem from that too, by a merge
	// that is about to lose.
	old := l.kept
	if !slices.Equal(l.kept.units, wanted) || receipt.HasAny(m.twin.State.Root) {
		old = m.find(p, l, strings.Split(was.data, ""), wanted)
	}

	isFollowed := l.kept.end() > old.end()
	if isFollowed && old.endsLine() && !wanted.endsLine() {
		wanted = append(wanted, "\n")
	}
	old, gaps := l.withoutGaps(old, wanted)
	hunks := l.changes(old.units, wanted, m.newUnits(p, now))
	w := m.rewrite(p, l, old, wanted, hunks)
	m.format(p, w.places, marks.Of(was.movedMarks(gaps)).Moved(w.splices...).All(), now)
	if len(m.tx.Ops(p)) == 0 && isSame {
		m.dropRepeats(p, l)
	}
}

// mayBeOff reports whether a passage may need edits though the twin has not changed it.
func (m *merging) mayBeOff(p *edit.Path) bool { return len(m.unsettled.at(p)) > 0 || len(m.rivals) > 0 }

// newUnits reports for each unit of the twin's text whether its history says that the base lacks it. It may return none.
func (m *merging) newUnits(p *edit.Path, now value) (isNew []bool) {
	o := m.twin.State.Root.Descend(p.Names())
	if now.data == "" || len(m.base.version) == 0 {
		return nil
	}
	for _, run := range o.Sequence().Runs(&m.twin.History.Graph, m.twin.Rules, m.base.version, 0) {
		if run.Is {
			isNew = append(isNew, slices.Repeat([]bool{!run.Was}, run.N)...)
		}
	}
	for _, s := range now.omitted {
		isNew = slices.Delete(isNew, s.Pos, s.Pos+s.Old)
	}
	return isNew
}

func (u units) endsLine() bool { return len(u) == 0 || u[len(u)-1] == "\n" }

func haveSameRange(a, b marks.Mark) bool { return a.Start == b.Start && a.End == b.End }

func (m *merging) list(p *edit.Path, was, now []string) {
	if slices.Equal(was, now) && !m.mayBeOff(p) {
		return
	}
	l := m.layoutOf(p, m.own(p).elements, false)
	old, _ := l.withoutGaps(m.find(p, l, was, now), now)
	m.rewrite(p, l, old, now, l.diff(old.units, now))
	if len(m.tx.Ops(p)) == 0 {
		m.dropRepeats(p, l)
	}
}

// find returns the passage that the page has of the twin's earlier content. It lacks the lines that the twin has changed
// and that cannot be found, so their new versions are inserted whole.
func (m *merging) find(p *edit.Path, l layout, was, now units) passage {
	if m.base.isUnknown {
		found, _ := l.guessed(now, func(string) bool { return false })
		return found
	}
	if found, ok := l.traced(was); ok {
		return found
	}

	stays := l.lines(now).set()
	found, isWhole := l.guessed(was, func(line string) bool { return stays[line] })
	if !isWhole {
		m.noteConflict(p)
	}
	return found
}

// A place is the range of the page that stands for a unit of the twin. It is empty if the page lacks that.
type place struct{ start, end int }

// A rewriter edits a passage from front to back.
type rewriter struct {
	tx   *edit.Tx
	path *edit.Path

	gap     int     // the position behind the last unit that the page has, before the edits
	shift   int     // what the edits so far add to that
	places  []place // of the new content's units
	splices []marks.Splice
}

// rewrite gives a passage other content by some hunks. The page's own units in it stay, and those that it has deleted stay away.
func (m *merging) rewrite(p *edit.Path, l layout, old passage, now units, hunks []diff.Hunk) *rewriter {
	w := &rewriter{tx: m.tx, path: p}
	if i := slices.IndexFunc(old.at, func(pos int) bool { return pos != missing }); i >= 0 {
		w.gap = old.at[i]
	}

	done := 0
	for _, h := range hunks {
		w.keep(old.at[done:h.Start])
		inserted := now[h.ReplStart:h.ReplEnd]

		// A new line needs the end of the previous one, which the page may lack.
		followsGap := l.isText && h.Start > 0 && old.units[h.Start-1] == "\n" && old.at[h.Start-1] == missing
		if followsGap && len(inserted) > 0 && !l.all[:w.gap].endsLine() {
			m.tx.Insert(p, w.gap+w.shift, 1, []byte("\n"))
			w.shift++
		}
		w.delete(old.at[h.Start:h.End])
		w.insert(inserted)
		w.splices = append(w.splices, marks.Splice{Pos: h.ReplStart, Old: h.End - h.Start, New: len(inserted)})
		done = h.End
	}
	w.keep(old.at[done:])
	return w
}

func (w *rewriter) keep(positions []int) {
	for _, pos := range positions {
		start := w.gap
		if pos != missing {
			start, w.gap = pos, pos+1
		}
		w.places = append(w.places, place{start + w.shift, w.gap + w.shift})
	}
}

func (w *rewriter) delete(positions []int) {
	positions = slices.DeleteFunc(slices.Clone(positions), func(pos int) bool { return pos == missing })
	for len(positions) > 0 {
		n := 1
		for n < len(positions) && positions[n] == positions[0]+n {
			n++
		}
		w.tx.Delete(w.path, positions[0]+w.shift, n)
		w.gap, w.shift = positions[0]+n, w.shift-n
		positions = positions[n:]
	}
}

func (w *rewriter) insert(content units) {
	pos := w.gap + w.shift
	w.tx.Insert(w.path, pos, len(content), []byte(strings.Join(content, "")))
	for i := range content {
		w.places = append(w.places, place{pos + i, pos + i + 1})
	}
	w.shift += len(content)
}

// markSuffix ends the IDs of the twin's marks in the page. Copies of one template have marks with the same IDs.
func (m *merging) markSuffix() string { return hex.EncodeToString(m.twin.ID[:4]) }

// format changes the marks of a passage, whose units have these places.
func (m *merging) format(p *edit.Path, places []place, was []marks.Mark, now value) {
	suffix := m.markSuffix()
	var writes []anchor.Write
	changed := maps.Clone(now.marks)
	for _, old := range was {
		switch mark, stays := now.marks[old.ID]; {
		case !stays:
			writes = append(writes, anchor.Clear(old.ID+suffix))
		case haveSameRange(old, mark):
			delete(changed, old.ID)
		}
	}
	writes = append(writes, m.settleMarks(p, now, changed)...)

	for _, id := range slices.Sorted(maps.Keys(changed)) {
		mark := changed[id]
		end := min(mark.End.Pos, len(places))
		if mark.Start.Pos < end && places[mark.Start.Pos].start < places[end-1].end {
			writes = append(writes, anchor.Draft(id+suffix, marks.New(mark.Style, places[mark.Start.Pos].start, places[end-1].end)))
		}
	}
	richtext.Write(m.tx, p.Parent, state.MarksName(p.Name.Key), writes...)
}
