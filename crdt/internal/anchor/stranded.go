package anchor

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// A mark that is concurrent with an undo is stranded: its ends stay at the deleted originals until the undo's author moves
// them to the copies. Others may edit meanwhile, and the move must not change what they have written.

// outrankStranded raises the clocks of the wanted marks that were made over a stranded one. That had no characters then,
// so their authors did not outrank it.
func outrankStranded(u Undo, list []*pinned, restored, wanted map[string]marks.Mark) {
	commits := make(map[string]int)
	for _, p := range list {
		commits[p.ID] = p.Commit
	}

	var others []marks.Mark
	var stranded []*pinned
	for _, p := range list {
		switch want := wanted[p.ID]; {
		case want.IsEmpty() || isEmbed(want):
		case restored[p.ID].IsEmpty():
			stranded = append(stranded, p)
		case !strings.HasPrefix(p.ID, echoPrefix) && u.SawUndo(p.Commit):
			others = append(others, want)
		}
	}

	later := marks.Of(others)
	for _, p := range stranded {
		moved := wanted[p.ID]
		for _, m := range later.Touching(moved.Start.Pos+1, moved.End.Pos-1) {
			m = wanted[m.ID]
			isBeaten := m.Name == moved.Name && m.Clock <= moved.Clock && moved.Clock < marks.ClockMax
			if !isBeaten || !u.SawStranded(commits[m.ID], p.Commit) {
				continue
			}
			style := *m.Style
			style.Clock = moved.Clock + 1
			m.Style = &style
			wanted[m.ID] = m
		}
	}
}

// keepTypedFormats returns marks for the characters that were typed among copies while a stranded mark reached over those.
// Their authors saw that format, and so wrote none. typed has their ideal positions, and the tracker must be visiting the
// ideal history.
func (x *Index) keepTypedFormats(u Undo, list []*pinned, restored map[string]marks.Mark, a alignment, typed []int) (typedMarks []marks.Mark) {
	if len(typed) == 0 {
		return nil
	}
	commits := make(map[int]int) // by real position
	var positions []int
	for _, pos := range typed {
		commits[a.real[pos]] = max(0, x.tracker.Commit(x.tracker.At(pos)))
		positions = append(positions, a.real[pos])
	}
	slices.Sort(positions)

	for _, p := range list {
		m := restored[p.ID]
		if m.IsEmpty() || (m.Start.Side != marks.Gone && m.End.Side != marks.Gone) {
			continue
		}
		first, _ := slices.BinarySearch(positions, m.Start.Pos)
		end, _ := slices.BinarySearch(positions, m.End.Pos)
		for _, pos := range positions[first:end] {
			last := len(typedMarks) - 1
			switch {
			case !u.SawStranded(commits[pos], p.Commit):
			case last >= 0 && typedMarks[last].Style == m.Style && typedMarks[last].End.Pos == pos:
				typedMarks[last].End.Pos++
			default:
				typedMarks = append(typedMarks, marks.New(m.Style, pos, pos+1))
			}
		}
	}
	return typedMarks
}
