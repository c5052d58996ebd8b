package anchor

import (
	"cmp"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rope"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Restore returns the writes that turn some registers into others.
func Restore(have, want []Register) (writes []Write) {
	values := make(map[string]string, len(have))
	for _, r := range have {
		values[r.ID] = r.Value
	}
	for _, r := range want {
		if values[r.ID] != r.Value {
			writes = append(writes, set(r.ID, []byte(r.Value)))
		}
		delete(values, r.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(values)) {
		writes = append(writes, Clear(id))
	}
	return writes
}

// Undo describes an undo of a text or its marks that restores characters as copies, while anchors stay with the
// deleted originals. In the ideal history, which leaves out the undone commits and their undos, the originals are
// still there. The marks are therefore found in that text, and carried over to the real one.
type Undo struct {
	Text      string // before the undo
	Registers []Register
	Losers    []Register  // the values that concurrent writes of a register hide
	Ops       []commit.Op // of the undo, on the text

	Version        []int
	Ideal          sequence.Judge
	IdealText      string
	Runs           []sequence.Run // lead from IdealText to Text
	IdealRegisters []Register
	IsUndo         func(commit int) bool // that the ideal history leaves out
	SawUndo        func(commit int) bool // it follows one of those
	IsCorrection   func(commit int) bool // of an undo
}

// Undo returns the writes that give the text the marks of the ideal history.
func (x *Index) Undo(u Undo) []Write {
	// All marks are compared at their positions after the undo's operations on the text.
	splices := splicesIn(u.Ops)
	have := moved(x.Find(u.Registers), splices)
	list := x.pin(u.IdealRegisters)
	restored := moved(x.present(list), splices)
	var embeds []marks.Mark
	for _, r := range u.Losers {
		embeds = slices.AppendSeq(embeds, maps.Values(moved(x.Find([]Register{r}), splices)))
	}
	embeds = slices.AppendSeq(embeds, maps.Values(have))

	onCopies := make(map[string][]marks.Mark)
	byUndos := slices.DeleteFunc(slices.Concat(u.Registers, u.Losers), func(r Register) bool { return !u.IsUndo(r.Commit) })
	for _, m := range marks.Of(x.Find(byUndos)).Moved(splices...).All() {
		onCopies[m.ID] = append(onCopies[m.ID], m)
	}

	wanted := x.wantedMarks(u, list, placements{have, restored, onCopies, embedsAmong(embeds)})
	keepEmbeds(wanted, embeds)

	// Write only the marks that differ. The register's earlier value is reused if it serves; otherwise the mark is
	// drafted anew.
	values := make(map[string]string)
	for _, p := range list {
		values[p.ID] = p.Value
	}
	var writes []Write
	for id, want := range wanted {
		had, exists := have[id]
		switch {
		case exists && serves(had, want):
		case values[id] != "" && serves(restored[id], want):
			writes = append(writes, set(id, []byte(values[id])))
		case want.IsEmpty():
			writes = append(writes, Clear(id))
		default:
			writes = append(writes, Draft(id, want))
		}
	}

	for id := range have {
		if _, ok := wanted[id]; !ok {
			writes = append(writes, Clear(id))
		}
	}
	slices.SortFunc(writes, func(a, b Write) int { return cmp.Compare(a.ID, b.ID) })
	return writes
}

// placements holds marks by their IDs, in the real text after the undo.
type placements struct {
	have     map[string]marks.Mark   // the present ones
	restored map[string]marks.Mark   // the ideal ones, with their ends at the same characters
	onCopies map[string][]marks.Mark // as earlier undos have written them
	embeds   map[int]string          // the IDs of embeds, by position
}

// wantedMarks returns the marks of the ideal history in the real text, by ID.
func (x *Index) wantedMarks(u Undo, list []*pinned, real placements) map[string]marks.Mark {
	// Find the marks in the ideal text, and align its characters with the real ones.
	ideal := view{x.tracker.Visited, x.tracker.Visit(u.Version, u.Ideal)}
	var idealMarks []marks.Mark
	for _, p := range list {
		idealMarks = append(idealMarks, ideal.mark(p))
	}
	a := align(u, apply(u.Text, u.Ops), embedsAmong(idealMarks), real.embeds)
	if len(real.onCopies) > 0 {
		a.typed = x.typedAfterUndos(u, a)
	}
	a.forget(x.typedAmongCopies(u, a))

	writers := make(map[string]int)
	for _, r := range u.Registers {
		writers[r.ID] = r.Commit
	}

	wanted := make(map[string]marks.Mark)
	for i, p := range list {
		want := real.restored[p.ID]
		had, exists := real.have[p.ID]
		if !exists {
			had = want
		}
		carried := a.carry(idealMarks[i])

		// An end stays at its character if the real text still has that. Otherwise it normally moves to the copy.
		choose := func(end pin, restored, had, carried marks.Anchor) marks.Anchor {
			if restored.Side != marks.Gone || end.atEdge {
				return restored
			}
			_, isThere := ideal.find(end.element)
			switch writer := writers[p.ID]; {
			case isThere:
				return carried
			case u.IsUndo(x.tracker.Commit(end.element)):
				return had // the mark was made on a copy, of which the ideal history knows nothing
			case had.Side != marks.Gone && u.IsUndo(writer) && u.IsCorrection(writer):
				return had // the ideal history has the undo that made a copy, but not the correction that moved the mark there
			}
			return carried
		}
		want.Start = choose(p.start, want.Start, had.Start, carried.Start)
		want.End = choose(p.end, want.End, had.End, carried.End)

		// An author who has seen the copies may have ended the mark behind text that precedes their originals.
		if end := real.restored[p.ID].End; want.End.Pos < end.Pos && !p.end.atEdge && u.SawUndo(p.Commit) {
			if _, isThere := ideal.find(p.end.element); !isThere {
				want.End = end
			}
		}
		if idealMarks[i].IsEmpty() || u.SawUndo(p.Commit) { // its author has seen the real order
			wanted[p.ID] = want
			continue
		}

		want, spare := a.fit(idealMarks[i], want, real.onCopies[p.ID])
		wanted[p.ID] = want
		if !spare.IsEmpty() {
			wanted[p.ID+spareMark] = spare
		}
	}
	for _, m := range a.secondCopies(idealMarks) {
		wanted[m.ID+spareMark] = m
	}
	return wanted
}

// typedAfterUndos returns the real positions of the characters whose authors had seen an undo, ascending. The tracker must
// be visiting the ideal history.
func (x *Index) typedAfterUndos(u Undo, a alignment) (positions []int) {
	sawUndo := make(map[int]bool)
	for pos, real := range a.real {
		if a.isCopied[pos] {
			continue
		}
		n := max(0, x.tracker.Commit(x.tracker.At(pos)))
		if _, isKnown := sawUndo[n]; !isKnown {
			sawUndo[n] = u.SawUndo(n)
		}
		if sawUndo[n] {
			positions = append(positions, real)
		}
	}
	return positions
}

// typedAmongCopies returns the ideal positions of the characters that were typed behind a copy. The ideal text has them
// before its original, where marks reach them that their author never saw there. A copy that was made concurrently does
// not count. The tracker must be visiting the ideal history, and returns to it.
func (x *Index) typedAmongCopies(u Undo, a alignment) (positions []int) {
	commitAt := func(pos int) int { return max(0, x.tracker.Commit(x.tracker.At(pos))) }
	typedIn := make(map[int]int)
	for _, pos := range a.behindCopies() {
		if n := commitAt(pos); u.SawUndo(n) {
			positions = append(positions, pos)
			typedIn[pos] = n
		}
	}
	if len(positions) == 0 {
		return nil
	}

	length := x.tracker.Visit(u.Version, x.text.Judge)
	defer x.tracker.Visit(u.Version, u.Ideal)
	origins := originsAfter([]sequence.Run{{N: length, Is: true, Was: true}}, u.Ops)
	return slices.DeleteFunc(positions, func(pos int) bool {
		origin := origins[a.nextCopy[pos]]
		if origin == unmatched { // this undo inserts the copy
			return false
		}
		copied, typed := commitAt(origin), typedIn[pos]
		return !x.text.Graph.Contains([]int{max(copied, typed)}, min(copied, typed))
	})
}

// keepEmbeds adds marks for the embeds that the ideal history lacks, such as the second copy that concurrent undos make.
// Each would otherwise stay as a bare character.
func keepEmbeds(wanted map[string]marks.Mark, present []marks.Mark) {
	covered := embedsAmong(slices.Collect(maps.Values(wanted)))
	slices.SortFunc(present, func(a, b marks.Mark) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Start.Pos, b.Start.Pos))
	})
	for _, m := range present {
		if !isEmbed(m) || covered[m.Start.Pos] != "" {
			continue
		}
		id := m.ID
		for isEmbed(wanted[id]) {
			id += spareMark
		}
		wanted[id] = m
		covered[m.Start.Pos] = id
	}
}

// serves reports whether a mark has the characters of another, and grows like it.
func serves(have, want marks.Mark) bool {
	if have.IsEmpty() && want.IsEmpty() {
		return true
	}
	matches := func(a, b marks.Anchor) bool { return a == b || (a.Pos == b.Pos && b.Side == marks.Gone) }
	isAlike := have.Attribute == want.Attribute && have.Growth == want.Growth && have.Clock == want.Clock
	return isAlike && matches(have.Start, want.Start) && matches(have.End, want.End)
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

// Place is a character of a text, or the gap before it.
type Place struct {
	Pos   int
	IsGap bool
}

// Carry returns the writes that move the ends of marks from some characters, by their numbers, to places in the text
// after some operations.
func (x *Index) Carry(registers []Register, ops []commit.Op, to map[int]Place) (writes []Write) {
	list := x.pin(registers)
	splices := splicesIn(ops)
	unmoved := moved(x.present(list), splices)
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
		if want != have && want.Start == have.Start && p.end.side == marks.Before && !losesLastCharacter(x.presentMark(p), splices) {
			continue // it only borders on the moved characters
		}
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

// losesLastCharacter reports whether a mark has a last character, which the splices delete.
func losesLastCharacter(m marks.Mark, splices []marks.Splice) bool {
	if m.IsEmpty() {
		return false
	}
	last := marks.New(new(marks.Style), m.End.Pos-1, m.End.Pos)
	return marks.Of([]marks.Mark{last}).Moved(splices...).All()[0].End.Side == marks.Gone
}
