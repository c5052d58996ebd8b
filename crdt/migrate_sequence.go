package crdt

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/sequence"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// Rebase applies the differences between two strings to the text, which has evolved from old. It is [Text.SpliceAt] for
// content that no version had as a text, and must be the text's first edit in the Tx.
func (t Text) Rebase(old, new string) {
	t.carry(0, runsBetween(old, t.Before()), runsBetween(old, new), []rune(new))
}

// runsBetween guesses the edits that have turned one string into another.
func runsBetween(old, new string) (runs []sequence.Run) {
	size, end := utf8.RuneCountInString, 0
	for _, h := range diff.Text(old, new) {
		runs = append(runs, sequence.Run{N: size(old[end:h.Start]), Is: true, Was: true},
			sequence.Run{N: size(old[h.Start:h.End]), Was: true}, sequence.Run{N: size(new[h.ReplStart:h.ReplEnd]), Is: true})
		end = h.End
	}
	return append(runs, sequence.Run{N: size(old[end:]), Is: true, Was: true})
}

// carry applies edits to the passage at pos. Both lists of runs start from one text: theirs lead to the passage, and
// edits to the content edited.
func (t Text) carry(pos int, theirs, edits []sequence.Run, edited []rune) {
	r := &rebase{tx: t.tx, at: t.at}
	for _, run := range slices.Backward(append([]sequence.Run{{N: pos, Is: true, Was: true}}, theirs...)) {
		if run.N > 0 {
			r.after = append(r.after, run)
		}
		if run.Was {
			r.length += run.N
		}
	}
	for len(edits) > 0 {
		old, new := 0, 0
		for ; len(edits) > 0 && edits[0].Is != edits[0].Was; edits = edits[1:] {
			if edits[0].Is {
				new += edits[0].N
			} else {
				old += edits[0].N
			}
		}
		r.replace(pos, old, new, func(at int) { t.Insert(at, string(edited[:new])) })
		if len(edits) > 0 {
			new, edits = new+edits[0].N, edits[1:]
		}
		pos, edited = pos+new, edited[new:]
	}
}

// sequence removes the migration's insertions into a text or list that a winning rival has made too.
func (c *correction) sequence() {
	winner := c.winner()
	if winner == nil {
		return
	}
	theirs := winner.on(c.path).inserted
	same := c.own.on(c.path).text() == winner.on(c.path).text()
	t, isText := c.target.content.(*text)
	areCopies := isText && (same || c.own.isConversion()) && c.hadNothing(c.own) && c.hadNothing(winner)
	if c.withdrawn(c.own) {
		if areCopies {
			c.repeatDeletions(winner)
		}
		return
	}
	if isText && c.isRepairedByHand(winner) {
		return
	}
	if areCopies && c.mergeCopies(t, winner) {
		return
	}
	for _, at := range slices.Backward(c.passages(c.own.has)) {
		var data string
		if isText {
			data = t.rope.Part(at.start, at.end-at.start)
		} else {
			data = strings.Join(c.target.content.(*list).part(at.start, at.end-at.start), "")
		}
		i := slices.Index(theirs, data)
		if i >= 0 {
			theirs = slices.Delete(slices.Clone(theirs), i, i+1)
		}
		if same || i >= 0 {
			c.tx.delete(c.tx.pathOf(c.path), at.start, at.end-at.start)
		}
	}
}

// isRepairedByHand reports whether users that saw the text twice have deleted most of it once. A correction would then
// delete the rest.
func (c *correction) isRepairedByHand(winner *changeset) bool {
	deletedAlone := func(e, other element) bool {
		return slices.ContainsFunc(e.Deleted, func(n int) bool { return c.markOf(n) == "" && c.wasShown(other.stretch, []int{n}) })
	}
	twins, repaired := c.twins(winner), 0
	for _, t := range twins {
		if deletedAlone(t.mine, t.theirs) || deletedAlone(t.theirs, t.mine) {
			repaired++
		}
	}
	return repaired > len(twins)/2
}

// repeatDeletions deletes from the winner's copy the code points that late edits have deleted from the withdrawn one.
func (c *correction) repeatDeletions(winner *changeset) {
	isEdit := func(n int) bool { return c.markOf(n) == "" && !c.saw(n, winner) }
	var deleted []element
	for _, t := range c.twins(winner) {
		if slices.ContainsFunc(t.mine.Deleted, isEdit) {
			deleted = append(deleted, t.theirs)
		}
	}
	c.newSplicer().delete(deleted)
}

// mergeCopies carries the edits of the migration's copy of a text over to the winner's, and deletes it. It reports
// false unless the two lie apart.
func (c *correction) mergeCopies(t *text, winner *changeset) bool {
	mine, theirs := c.copyOf(c.own), c.copyOf(winner)
	if mine.start < theirs.end && theirs.start < mine.end {
		return false
	}
	old, _ := c.baseOf(c.own)
	theirOld, _ := c.baseOf(winner)
	edits, theirEdits := editsOf(old, mine), editsOf(theirOld, theirs)
	if dataOf(old) != dataOf(theirOld) {
		theirEdits = runsBetween(dataOf(old), t.rope.Part(theirs.start, theirs.end-theirs.start))
	}
	edited := t.part(mine.start, mine.end-mine.start)
	text := Text{c.tx, c.tx.pathOf(c.path)}
	text.Delete(mine.start, len(edited))
	if theirs.start >= mine.end {
		theirs.start -= len(edited)
	}
	text.carry(theirs.start, theirEdits, edits, edited)
	c.carryMarks(text, mine)
	return true
}

// hadNothing reports whether the text was empty before a migration.
func (c *correction) hadNothing(m *changeset) bool {
	before := c.doc.history.graph.Parents(nil, m.first())
	return !slices.ContainsFunc(c.outline(), func(s stretch) bool { return c.wasShown(&s, before) })
}

// copyOf returns the passage that a migration has made, with the edits of the members that had seen no other copy.
func (c *correction) copyOf(m *changeset) passage {
	runs, carry := append(c.rivals(), c.own), c.markFor(carryMark, m)
	list := c.passages(func(n int) bool {
		sawOther := slices.ContainsFunc(runs, func(other *changeset) bool { return other != m && c.saw(n, other) })
		return m.has(n) || c.markOf(n) == carry || (c.saw(n, m) && !sawOther)
	})
	if len(list) == 0 {
		return passage{}
	}
	return passage{list[0].start, list[len(list)-1].end}
}

// editsOf returns the runs that lead from a migration's copy of a text to the passage that it is now.
func editsOf(base []element, at passage) (runs []sequence.Run) {
	pos := at.start
	for _, group := range adjacent(base) {
		first := group[0]
		stays := first.shown() && first.start() >= pos
		if stays {
			runs = append(runs, sequence.Run{N: first.start() - pos, Is: true})
			pos = first.start() + len(group)
		}
		runs = append(runs, sequence.Run{N: len(group), Was: true, Is: stays})
	}
	return append(runs, sequence.Run{N: at.end - pos, Is: true})
}
