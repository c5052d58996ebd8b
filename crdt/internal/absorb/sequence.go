package absorb

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// The twin's passage goes first, since a format at the end of the page's text would grow over it. A later merge edits
// only a passage that it finds unchanged: a guess could delete the page's own words.

func (m *merging) text(p *edit.Path, was, now value) {
	if was.data == now.data && maps.EqualFunc(was.marks, now.marks, haveSameRange) {
		return
	}
	own := m.own(p).data
	if own == now.data {
		was.data = own
	}
	offset := strings.Index("\n"+own, "\n"+was.data) // a passage begins a line
	if offset < 0 {
		m.noteConflict(p)
		was, offset = value{}, 0
	}

	passage := now.data
	isFollowed := offset+len(was.data) < len(own)
	if isFollowed && endsLine(was.data) && !endsLine(passage) {
		passage += "\n"
	}
	start := utf8.RuneCountInString(own[:offset])
	splices := m.rewrite(p, start, was.data, passage)
	moved := marks.Of(slices.Collect(maps.Values(was.marks))).Moved(splices...)
	m.format(p, start, moved.All(), now.marks)
}

func endsLine(text string) bool { return text == "" || strings.HasSuffix(text, "\n") }

func haveSameRange(a, b marks.Mark) bool { return a.Start == b.Start && a.End == b.End }

// rewrite changes the passage that begins at start, and returns the splices relative to that.
func (m *merging) rewrite(p *edit.Path, start int, was, now string) (splices []marks.Splice) {
	size := utf8.RuneCountInString
	pos, end := 0, 0
	for _, h := range diff.Text(was, now) {
		inserted := now[h.ReplStart:h.ReplEnd]
		s := marks.Splice{Pos: pos + size(was[end:h.Start]), Old: size(was[h.Start:h.End]), New: size(inserted)}
		m.tx.Delete(p, start+s.Pos, s.Old)
		m.tx.Insert(p, start+s.Pos, s.New, []byte(inserted))
		splices = append(splices, s)
		pos, end = s.Pos+s.New, h.End
	}
	return splices
}

// format changes the marks of the passage that begins at start.
func (m *merging) format(p *edit.Path, start int, was []marks.Mark, now map[string]marks.Mark) {
	suffix := hex.EncodeToString(m.twin.ID[:4]) // copies of one template have marks with the same IDs
	var writes []anchor.Write
	changed := maps.Clone(now)
	for _, old := range was {
		switch mark, stays := now[old.ID]; {
		case !stays:
			writes = append(writes, anchor.Clear(old.ID+suffix))
		case haveSameRange(old, mark):
			delete(changed, old.ID)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(changed)) {
		mark := changed[id]
		writes = append(writes, anchor.Draft(id+suffix, marks.New(mark.Style, start+mark.Start.Pos, start+mark.End.Pos)))
	}
	richtext.Write(m.tx, p.Parent, state.MarksName(p.Name.Key), writes...)
}

func (m *merging) list(p *edit.Path, was, now []string) {
	if slices.Equal(was, now) {
		return
	}
	start := indexOf(m.own(p).elements, was)
	if start < 0 {
		m.noteConflict(p)
		was, start = nil, 0
	}

	front, back := state.Same(was, now)
	inserted := now[front : len(now)-back]
	m.tx.Delete(p, start+front, len(was)-front-back)
	m.tx.Insert(p, start+front, len(inserted), []byte(strings.Join(inserted, "")))
}

// indexOf returns where a passage begins in a list, or -1.
func indexOf(list, passage []string) int {
	for start := range len(list) - len(passage) + 1 {
		if slices.Equal(list[start:start+len(passage)], passage) {
			return start
		}
	}
	return -1
}
