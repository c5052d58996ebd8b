package repair

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// The "\n" that ends a last line is the only migration that an undo reverts, and only while its author knows no rival.
// So a rival may be withdrawn in favour of an end that is gone, and a redo may show an end beside another.

// lineEndPrefix marks the repair that ends a line again. It begins like marker.Carry for the same reason as updatePrefix.
const lineEndPrefix = marker.Carry + ".line-end"

// UndoneLineEnds leaves one end, with the formats of all, on each line whose end an undo has reverted. The commits are
// those of line ends. It reports false if a text must wait until the other edits are applied.
func UndoneLineEnds(d *Doc, commits []int) (complete bool) {
	complete = true
	done := make(map[int]bool) // the commits of the lines that have had their turn
	for _, n := range commits {
		for path, op := range state.Edits(d.Ops(n)) {
			c := &correction{ranking: &ranking{Doc: d}, own: &changeset{commits: []int{n}}, path: path, target: d.Object(path)}
			if done[n] || op.Code != commit.OpInsert || !c.target.isThere() || !c.hasUndoneEnd() {
				continue
			}
			c.keepOneEnd()
			for _, s := range c.endsOfLine() {
				done[s.Inserted] = s.Inserted != n
			}
			complete = complete && !c.deferred
		}
	}
	return complete
}

// hasUndoneEnd reports whether the changeset's line has several ends, of which an undo has ever reverted one.
func (c *correction) hasUndoneEnd() bool {
	if c.target.Kind != commit.Text {
		return false
	}
	ends := c.endsOfLine()
	return len(ends) > 1 && slices.ContainsFunc(ends, func(s *stretch) bool { return s.Absences != nil })
}

func (c *correction) keepOneEnd() {
	ends := c.endsOfLine()

	// Any writer deletes the surplus, since that adds nothing.
	if shown := where(ends, (*stretch).Shows); len(shown) > 0 {
		c.repair(lineEndPrefix, func() {
			last := shown[len(shown)-1]
			for _, s := range slices.Backward(shown[:len(shown)-1]) {
				c.delete(c.path, s.Pos, 1)
			}
			c.moveFormats(ends, last.Pos-len(shown)+1)
		})
		return
	}

	// None shows. That is right if a user has deleted one, or if all are undone. Concurrent copies are a surplus in turn.
	isWithdrawn := func(s *stretch) bool { return !slices.ContainsFunc(s.Deleted, c.isByUser) }
	isDeleted := func(s *stretch) bool { return slices.ContainsFunc(s.Deleted, c.isTypedDeletion) }
	isMine := func(s *stretch) bool { return c.AuthorOf(s.Inserted) == c.Author }
	if !slices.ContainsFunc(ends, isWithdrawn) || slices.ContainsFunc(ends, isDeleted) || !slices.ContainsFunc(ends, isMine) {
		return
	}
	c.repair(lineEndPrefix, func() {
		pos := ends[len(ends)-1].Pos
		c.Add(c.path, commit.Op{Code: commit.OpInsert, Pos: pos, Count: 1, Data: []byte{'\n'}})
		c.moveFormats(ends, pos)
	})
}

// isTypedDeletion reports whether a commit that hides an element is neither an undo nor a repair.
func (c *correction) isTypedDeletion(n int) bool {
	isUndo := func(op commit.Op) bool { return op.Code == commit.OpUndo }
	return c.isByUser(n) && !slices.ContainsFunc(c.Ops(n).Document, isUndo)
}

// moveFormats gives the character at a position of the edited text the formats of some line ends.
func (c *correction) moveFormats(ends []*stretch, pos int) {
	places := make(map[int]anchor.Place)
	for _, s := range ends {
		places[s.First] = anchor.Place{Pos: pos}
	}
	c.MoveMarks(c.path, places)
}

// endsOfLine returns the changeset's line end with the others that were meant for the same line, in the order of the text.
func (c *correction) endsOfLine() []*stretch {
	var ends []*stretch
	for i := range c.outline() {
		s := &c.stretches[i]
		m := c.MarkOf(s.Inserted)
		if s.IsVoid || s.N != 1 || (m != marker.LineEnd && !strings.HasPrefix(m, lineEndPrefix)) {
			continue
		}

		if len(ends) > 0 && c.beginsLine(ends[len(ends)-1], s) {
			if c.hasOwn(ends) {
				return ends
			}
			ends = nil
		}
		ends = append(ends, s)
	}
	if !c.hasOwn(ends) {
		return nil
	}
	return ends
}

func (c *correction) hasOwn(ends []*stretch) bool {
	return slices.ContainsFunc(ends, func(s *stretch) bool { return c.own.has(s.Inserted) })
}

// beginsLine reports whether a further line lies between two line ends: someone has typed behind the first while it showed.
func (c *correction) beginsLine(first, next *stretch) bool {
	isBehind := func(s stretch) bool { return !s.IsVoid && c.wasShown(first, c.Graph.Parents(nil, s.Inserted)) }
	start := first.Pos + first.Width()
	return slices.ContainsFunc(c.stretches[first.index+1:next.index+1], isBehind) ||
		strings.Contains(c.target.Part(start, next.Pos-start), "\n")
}
