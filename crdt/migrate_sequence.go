package crdt

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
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

// A passage is a range of the present elements of a text or list.
type passage struct{ start, end int }

// sequence removes the migration's insertions into a text or list that the winner has made too.
func (c *correction) sequence(o *object, e effect, winner *migration) {
	p, theirs := c.tx.pathOf(e.path), winner.on(e.path).inserted
	if p.edited {
		return
	}
	mine := strings.Join(e.inserted, "")
	same := mine == strings.Join(theirs, "")
	if t, ok := o.content.(*text); ok && (same || c.own.mark == migrationMark) {
		if c.hadNothing(o, c.own) && c.hadNothing(o, winner) && c.mergeCopies(o, t, e, winner) {
			return
		}
	}
	for _, at := range slices.Backward(c.insertions(o)) {
		var data string
		if t, ok := o.content.(*text); ok {
			data = string(t.runes(at.start, at.end-at.start))
		} else {
			data = strings.Join(o.content.(*list).part(at.start, at.end-at.start), "")
		}
		i := slices.Index(theirs, data)
		if i >= 0 {
			theirs = slices.Delete(slices.Clone(theirs), i, i+1)
		}
		if same || i >= 0 {
			c.tx.delete(p, at.start, at.end-at.start)
		}
	}
}

// mergeCopies carries the edits of the author's copy of a text over to the winner's, and deletes it. It reports false
// unless the two lie apart.
func (c *correction) mergeCopies(o *object, t *text, e effect, winner *migration) bool {
	mine, theirs := c.copyOf(o, c.own), c.copyOf(o, winner)
	if mine.start < theirs.end && theirs.start < mine.end {
		return false
	}
	edits, theirEdits := c.editsOf(o, c.own, mine), c.editsOf(o, winner, theirs)
	edited := t.runes(mine.start, mine.end-mine.start)
	switch old, theirOld := strings.Join(e.inserted, ""), strings.Join(winner.on(e.path).inserted, ""); {
	case old == theirOld:
	case c.hasSetSince(winner, beside(e.path, commit.Register)): // that edit is carried over too
		edits = runsBetween(theirOld, string(edited))
	default:
		theirEdits = runsBetween(old, string(t.runes(theirs.start, theirs.end-theirs.start)))
	}
	text := Text{c.tx, c.tx.pathOf(e.path)}
	text.Delete(mine.start, len(edited))
	if theirs.start >= mine.end {
		theirs.start -= len(edited)
	}
	text.carry(theirs.start, theirEdits, edits, edited)
	return true
}

// editsOf returns the runs that lead from a migration's copy of a text to the passage that it is now.
func (c *correction) editsOf(o *object, m *migration, at passage) (runs []sequence.Run) {
	pos := 0
	for _, r := range c.runs(o, []int{m.last()}) {
		start := pos
		if r.Is {
			pos += r.N
		}
		if !r.Was {
			r.N = max(0, min(pos, at.end)-max(start, at.start))
		}
		runs = append(runs, r)
	}
	return runs
}

// hasSetSince reports whether the author's migration follows an edit of a register that a rival had not seen.
func (c *correction) hasSetSince(rival *migration, path []name) bool {
	h := c.doc.history
	var earlier writeSet
	for _, n := range h.unseenCommits(h.graph.Parents(nil, c.own.commits[0]), rival.commits[:1]) {
		c.fail(earlier.load(c.from, n))
	}
	return earlier.covers(path)
}

// runs compares a text or list with its state at a version.
func (c *correction) runs(o *object, version []int) []sequence.Run {
	runs, err := c.doc.runs(o, c.doc.history.named(version))
	c.fail(err)
	return runs
}

func (c *correction) hadNothing(o *object, m *migration) bool {
	before := c.runs(o, c.doc.history.graph.Parents(nil, m.commits[0]))
	return !slices.ContainsFunc(before, func(r sequence.Run) bool { return r.Was })
}

// survivors reports, for each present element, whether a version had it.
func (c *correction) survivors(o *object, version []int) (had []bool) {
	for _, r := range c.runs(o, version) {
		if r.Is {
			had = append(had, slices.Repeat([]bool{r.Was}, r.N)...)
		}
	}
	return had
}

// insertions returns the passages that the author's migration has inserted, in order.
func (c *correction) insertions(o *object) (list []passage) {
	before := c.survivors(o, c.doc.history.graph.Parents(nil, c.own.commits[0]))
	after := c.survivors(o, []int{c.own.last()})
	for i := range min(len(before), len(after)) {
		switch last := len(list) - 1; {
		case before[i] || !after[i]:
		case last >= 0 && list[last].end == i:
			list[last].end++
		default:
			list = append(list, passage{i, i + 1})
		}
	}
	return list
}

// copyOf returns the passage that a migration has made, with the edits of the members that had seen no other copy.
func (c *correction) copyOf(o *object, m *migration) passage {
	h, path := c.doc.history, o.names()
	var others []int
	for _, other := range append(slices.Clone(c.rivals), c.own) {
		if other != m && len(other.on(path).inserted) > 0 {
			others = append(others, other.commits[0])
		}
	}
	version := []int{m.last()}
	for n := m.last() + 1; n < h.graph.Len(); n++ {
		saw := func(commit int) bool { return h.graph.Contains([]int{n}, commit) }
		if !h.private.isLocked(n) && saw(m.last()) && !slices.ContainsFunc(others, saw) {
			version = h.graph.Reduce(append(version, n))
		}
	}
	had := c.survivors(o, version)
	at := passage{max(0, slices.Index(had, true)), len(had)}
	for at.end > at.start && !had[at.end-1] {
		at.end--
	}
	return at
}
