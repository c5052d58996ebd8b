package repair

import (
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/sequence"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// RunsBetween guesses the edits that have turned one string into another.
func RunsBetween(old, new string) (runs []sequence.Run) {
	size := utf8.RuneCountInString
	end := 0
	for _, h := range diff.Text(old, new) {
		runs = append(runs, sequence.Run{N: size(old[end:h.Start]), Is: true, Was: true},
			sequence.Run{N: size(old[h.Start:h.End]), Was: true}, sequence.Run{N: size(new[h.ReplStart:h.ReplEnd]), Is: true})
		end = h.End
	}
	return append(runs, sequence.Run{N: size(old[end:]), Is: true, Was: true})
}

// sequence removes the migration's insertions into a text or list that a winning rival has made too.
func (c *correction) sequence() {
	winner := c.winner()
	if winner == nil {
		return
	}
	theirs := winner.on(c.path).inserted
	same := c.own.on(c.path).text() == winner.on(c.path).text()
	isText := c.target.Kind == commit.Text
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
	if areCopies && c.mergeCopies(winner) {
		return
	}
	for _, at := range slices.Backward(c.passages(c.own.has)) {
		data := c.target.Part(at.start, at.end-at.start)
		i := slices.Index(theirs, data)
		if i >= 0 {
			theirs = slices.Delete(slices.Clone(theirs), i, i+1)
		}
		if same || i >= 0 {
			c.delete(c.path, at.start, at.end-at.start)
		}
	}
}

// isRepairedByHand reports whether users that saw the text twice have deleted most of it once. A correction would then
// delete the rest.
func (c *correction) isRepairedByHand(winner *changeset) bool {
	deletedAlone := func(e, other element) bool {
		return slices.ContainsFunc(e.Deleted, func(n int) bool { return c.MarkOf(n) == "" && c.wasShown(other.stretch, []int{n}) })
	}
	twins := c.twins(winner)
	repaired := 0
	for _, t := range twins {
		if deletedAlone(t.mine, t.theirs) || deletedAlone(t.theirs, t.mine) {
			repaired++
		}
	}
	return repaired > len(twins)/2
}

// repeatDeletions deletes from the winner's copy the code points that late edits have deleted from the withdrawn one.
func (c *correction) repeatDeletions(winner *changeset) {
	isEdit := func(n int) bool { return c.MarkOf(n) == "" && !c.saw(n, winner) }
	var deleted []element
	for _, t := range c.twins(winner) {
		if slices.ContainsFunc(t.mine.Deleted, isEdit) {
			deleted = append(deleted, t.theirs)
		}
	}
	for _, t := range c.moved() {
		if slices.ContainsFunc(t.mine.Deleted, func(n int) bool { return c.MarkOf(n) == "" }) {
			deleted = append(deleted, t.theirs)
		}
	}
	slices.SortStableFunc(deleted, func(a, b element) int { return a.start() - b.start() })
	c.newSplicer().delete(deleted)
}

// moved pairs the code points that users had typed into the withdrawn copy with their copies in the winner's.
func (c *correction) moved() (list []twin) {
	for _, withdrawal := range c.repairs(correctionMark, c.own) {
		var typed []element
		for i, s := range c.outline() {
			if !slices.ContainsFunc(s.Deleted, withdrawal.has) || c.MarkOf(s.Inserted) != "" {
				continue
			}
			for offset := range s.N {
				typed = append(typed, element{stretch: &c.stretches[i], offset: offset})
			}
		}
		copies := c.elementsOf(withdrawal)
		if len(copies) != len(typed) { // it has done more than move them
			continue
		}
		for i := range typed {
			list = append(list, twin{typed[i], copies[i]})
		}
	}
	return list
}

// mergeCopies carries the edits of the migration's copy of a text over to the winner's, and deletes it. It reports
// false unless the two lie apart.
func (c *correction) mergeCopies(winner *changeset) bool {
	mine := c.copyOf(c.own)
	theirs := c.copyOf(winner)
	if mine.start < theirs.end && theirs.start < mine.end {
		return false
	}
	old := c.baseOf(c.own)
	theirOld := c.baseOf(winner)
	edits := editsOf(old, mine)
	theirEdits := editsOf(theirOld, theirs)
	if dataOf(old) != dataOf(theirOld) {
		theirEdits = RunsBetween(dataOf(old), c.target.Part(theirs.start, theirs.end-theirs.start))
	}
	edited := []rune(c.target.Part(mine.start, mine.end-mine.start))
	c.delete(c.path, mine.start, len(edited))
	if theirs.start >= mine.end {
		theirs.start -= len(edited)
	}
	c.Rebase(c.path, theirs.start, theirEdits, edits, edited)
	c.MoveMarks(c.path, mine.start, mine.end)
	return true
}

// hadNothing reports whether the text was empty before a migration.
func (c *correction) hadNothing(m *changeset) bool {
	before := c.Graph.Parents(nil, m.first())
	return !slices.ContainsFunc(c.outline(), func(s stretch) bool { return c.wasShown(&s, before) })
}

// copyOf returns the passage that a migration has made, with the edits of the members that had seen no other copy.
func (c *correction) copyOf(m *changeset) passage {
	runs := append(c.rivals(), c.own)
	carry := c.markFor(CarryMark, m)
	list := c.passages(func(n int) bool {
		sawOther := slices.ContainsFunc(runs, func(other *changeset) bool { return other != m && c.saw(n, other) })
		return m.has(n) || c.MarkOf(n) == carry || (c.saw(n, m) && !sawOther)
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
