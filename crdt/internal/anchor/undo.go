package anchor

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/rope"
	"github.com/p2pnode/p2pnode/crdt/sequence"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Undo describes an undo of a text or its marks. An undo restores characters as copies, while anchors stay with the
// deleted originals. In the ideal history, which leaves out the undone commits and their undos, the originals are
// still there. The marks are therefore found in that text, and carried over to the real one.
type Undo struct {
	Text      string // before the undo
	Registers []Register
	Ops       []commit.Op // of the undo, on the text

	Version        []int
	Ideal          sequence.Judge
	IdealText      string
	IdealRegisters []Register
	IsUndo         func(commit int) bool // that the ideal history leaves out
}

// Undo returns the writes that give the text the marks of the ideal history.
func (x *Index) Undo(u Undo) (writes []Write) {
	splices := splicesIn(u.Ops)
	result := apply(u.Text, u.Ops)
	untouched := moved(x.Find(u.Registers), splices)
	list := x.pin(u.IdealRegisters)
	restored := moved(x.present(list), splices)
	ideal := view{x.tracker.Visited, x.tracker.Visit(u.Version, u.Ideal)}
	var idealMarks []marks.Mark
	for _, p := range list {
		idealMarks = append(idealMarks, ideal.mark(p))
	}
	carried := moved(idealMarks, compare(u.IdealText, result))

	choose := func(p pin, restored, untouched, carried marks.Anchor) marks.Anchor {
		if restored.Side != marks.Gone || p.atEdge {
			return restored
		}
		if _, ok := ideal.find(p.element); !ok && u.IsUndo(x.tracker.Commit(p.element)) {
			return untouched // the mark was made on a copy, of which the ideal history knows nothing
		}
		return carried
	}
	for _, p := range list {
		have, exists := untouched[p.ID]
		want := restored[p.ID]
		if !exists {
			have = want
		}
		want.Start = choose(p.start, want.Start, have.Start, carried[p.ID].Start)
		want.End = choose(p.end, want.End, have.End, carried[p.ID].End)
		switch {
		case exists && serves(have, want):
		case serves(restored[p.ID], want):
			writes = append(writes, set(p.ID, []byte(p.Value)))
		case want.IsEmpty():
			writes = append(writes, Clear(p.ID))
		default:
			writes = append(writes, Draft(p.ID, want))
		}
		delete(untouched, p.ID)
	}
	for id := range untouched {
		writes = append(writes, Clear(id))
	}
	slices.SortFunc(writes, func(a, b Write) int { return cmp.Compare(a.ID, b.ID) })
	return writes
}

// serves reports whether a mark has the characters of another, and grows like it.
func serves(have, want marks.Mark) bool {
	if have.IsEmpty() && want.IsEmpty() {
		return true
	}
	matches := func(a, b marks.Anchor) bool { return a == b || (a.Pos == b.Pos && b.Side == marks.Gone) }
	return *have.Style == *want.Style && matches(have.Start, want.Start) && matches(have.End, want.End)
}

// moved returns marks after splices, by ID.
func moved(list []marks.Mark, splices []marks.Splice) map[string]marks.Mark {
	byID := make(map[string]marks.Mark, len(list))
	for _, m := range marks.Of(list).Moved(splices...).All() {
		byID[m.ID] = m
	}
	return byID
}

func splicesIn(ops []commit.Op) (splices []marks.Splice) {
	for _, op := range ops {
		switch op.Code {
		case commit.OpInsert:
			splices = append(splices, marks.Splice{Pos: op.Pos, New: op.Count})
		case commit.OpDelete:
			splices = append(splices, marks.Splice{Pos: op.Pos, Old: op.Count})
		}
	}
	return splices
}

func apply(text string, ops []commit.Op) string {
	var r rope.Rope
	r.Insert(0, []byte(text))
	for _, op := range ops {
		switch op.Code {
		case commit.OpInsert:
			r.Insert(op.Pos, op.Data)
		case commit.OpDelete:
			r.Delete(op.Pos, op.Count)
		}
	}
	return r.String()
}

// compare returns the splices that turn a into b. The two differ only where a member has edited a copy.
func compare(a, b string) (splices []marks.Splice) {
	pos := 0
	at := 0
	for _, h := range diff.Text(a, b) {
		pos += utf8.RuneCountInString(b[at:h.ReplStart])
		at = h.ReplStart
		splices = append(splices, marks.Splice{Pos: pos, Old: utf8.RuneCountInString(a[h.Start:h.End]), New: utf8.RuneCountInString(b[at:h.ReplEnd])})
	}
	return splices
}

// Place is a character of a text, or the gap before it.
type Place struct {
	Pos   int
	IsGap bool
}

// Carry returns the writes that move the ends of marks from some characters, by their numbers, to places in the text
// after some operations.
func (x *Index) Carry(registers []Register, ops []commit.Op, to map[int]Place) (writes []Write) {
	list := x.pin(registers)
	unmoved := moved(x.present(list), splicesIn(ops))
	carry := func(p pin, a marks.Anchor) marks.Anchor {
		if p.atEdge {
			return a
		}
		place, ok := to[x.tracker.Number(p.element)]
		switch {
		case !ok:
			return a
		case p.side == marks.After && !place.IsGap:
			return marks.Anchor{Pos: place.Pos + 1, Side: p.side}
		}
		return marks.Anchor{Pos: place.Pos, Side: p.side}
	}

	for _, p := range list {
		have := unmoved[p.ID]
		want := marks.Mark{Style: have.Style, Start: carry(p.start, have.Start), End: carry(p.end, have.End)}
		switch {
		case want == have, want.IsEmpty() && have.IsEmpty():
		case want.IsEmpty():
			writes = append(writes, Clear(p.ID))
		default:
			writes = append(writes, Draft(p.ID, want))
		}
	}
	slices.SortFunc(writes, func(a, b Write) int { return cmp.Compare(a.ID, b.ID) })
	return writes
}
