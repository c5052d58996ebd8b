package richtext

import (
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Format applies splices that were made against a version of the text at p, and writes the difference between two sets
// of marks of that version after the splices. It must be the text's last edit in a transaction.
func Format(tx *edit.Tx, p *edit.Path, version []commit.ID, old, new marks.Set, splices []state.Splice) {
	if tx.Detached() {
		return
	}
	r := tx.Rebase(p, version)
	typed := endLine(tx, p, r, splices, new)
	for _, s := range typed {
		r.SpliceText(s)
	}

	d := tx.Doc()
	at := state.MarksName(p.Name.Key)
	slices.Reverse(r.After)
	e := anchor.Edit{
		Old:     old,
		New:     new,
		Runs:    append(r.Before, r.After...),
		Splices: movesOf(typed),
		Author:  d.Author,
		Editor:  tx.Editor,
		Heads:   d.History.Named(d.Rules.Tips()),
	}
	e.Exists = func(id string) bool {
		return tx.Holds(tx.Path(p.Parent, at), state.Name{Key: id, Kind: commit.Register})
	}
	Write(tx, p.Parent, at, e.Writes()...)
}

func movesOf(splices []state.Splice) []marks.Splice {
	moves := make([]marks.Splice, len(splices))
	for i, s := range splices {
		moves[i] = marks.Splice{Pos: s.Pos, Old: utf8.RuneCountInString(s.Old), New: utf8.RuneCountInString(s.New)}
	}
	return moves
}

// endLine makes the splice, if any, that gives the text's last line a "\n" to hold its format, and returns the others.
// Members may do that concurrently for one line, so the "\n" is a migration. The other splices keep their positions: the
// earlier ones lie before it.
func endLine(tx *edit.Tx, p *edit.Path, r *edit.Rebase, splices []state.Splice, formats marks.Set) []state.Splice {
	i := formattedLineEnd(r.Length, splices, formats)
	isNew := p.Cleared || (p.Length == 0 && !tx.Find(p).IsThere())
	if i < 0 || isNew || tx.Marker != "" || tx.Err != nil {
		return splices
	}

	// The runs are reversed. The text that has been added at the end since the version comes first.
	earlier, _ := tx.Have(p).(*state.Text)
	text := []rune(earlier.After(tx.Ops(p)))
	added := 0
	known := r.After
	for len(known) > 0 && !known[0].Was {
		added += known[0].N
		known = known[1:]
	}
	end := len(text) - added
	if len(known) > 0 && known[0].N > 0 && (!known[0].Is || text[end-1] == '\n') {
		return splices // the splice begins another line
	}

	// Use the first "\n" in the added text, and insert one only if there is none.
	before := slices.Index(text[end:], '\n')
	if before < 0 {
		before = added
		added++
		tx.Marker = marker.LineEnd
		tx.Insert(p, len(text), 1, []byte{'\n'})
		tx.Marker = ""
	}

	// From now on that "\n" counts as part of the version, so the splice is no longer needed.
	runs := []sequence.Run{{N: added - before - 1, Is: true}, {N: 1, Is: true, Was: true}, {N: before, Is: true}}
	r.After = slices.DeleteFunc(append(runs, known...), func(run sequence.Run) bool { return run.N == 0 })
	r.Length++
	return slices.Delete(slices.Clone(splices), i, i+1)
}

// formattedLineEnd returns the index of the first splice that appends a "\n" to a text of this length, if that gets a mark
// of its own, or else -1.
func formattedLineEnd(length int, splices []state.Splice, formats marks.Set) int {
	moves := movesOf(splices)
	for i, s := range moves {
		if s.Old > 0 && s.Pos+s.Old == length {
			break // the "\n" belongs before the deleted end, to which marks may stick
		}
		if s.Pos != length || splices[i].New != "\n" {
			length += s.New - s.Old
			continue
		}
		at := marks.Of([]marks.Mark{marks.New(new(marks.Style), s.Pos, s.Pos+1)}).Moved(moves[i+1:]...).All()[0]
		isOnIt := func(m marks.Mark) bool { return m.Start == at.Start && m.End == at.End && m.Value != "" }
		if !at.IsEmpty() && slices.ContainsFunc(formats.Touching(at.Start.Pos, at.End.Pos), isOnIt) {
			return i
		}
		break
	}
	return -1
}

// Write adds edits of the registers in the map of marks with a name.
func Write(tx *edit.Tx, parent *edit.Path, at state.Name, writes ...anchor.Write) {
	for _, w := range writes {
		tx.Add(tx.Path(tx.Path(parent, at), state.Name{Key: w.ID, Kind: commit.Register}), w.Op)
	}
}
