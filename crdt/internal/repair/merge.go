package repair

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Users may have edited an insertion before it is withdrawn, or without knowing that it is. Their deletions, their typing
// and their formats move to the insertion that stands. A merge moves whatever is left, so it can be repeated.
//
// For example, Ann and Bob both convert the string "buy milk" to a text, and Ann edits hers to "buy oat milk". The merged
// text has both copies. If Bob's run ranks higher, Ann deletes her copy, and inserts "oat " behind the "buy " of his.

// A merge withdraws one insertion in favour of another, which may be nil.
type merge struct{ mine, theirs *insertion }

// A twin is one element in two copies of an insertion.
type twin struct{ mine, theirs element }

func (m merge) twins() (list []twin) {
	mine := m.mine.elements
	theirs := m.theirs.elements
	for _, r := range RunsBetween(m.mine.data, m.theirs.data) {
		for i := 0; i < r.N && r.Was && r.Is; i++ {
			list = append(list, twin{mine[i], theirs[i]})
		}
		if r.Was {
			mine = mine[r.N:]
		}
		if r.Is {
			theirs = theirs[r.N:]
		}
	}
	return list
}

// withdraw deletes the run's insertions that have lost, and moves the users' edits of them to those that stand.
func (c *correction) withdraw(merges []merge) {
	p := &plan{deleted: make(map[int]bool), links: make(map[int]link)}
	moved := c.movedBefore(merges)
	for _, m := range merges {
		// Edits move only between two copies in a text. Any other insertion is just deleted.
		if c.target.Kind != commit.Text || m.theirs == nil || len(m.theirs.elements) == 0 || len(m.mine.elements) == 0 {
			c.planDeletion(p, m)
			continue
		}
		if twins := m.twins(); !c.isRepairedByHand(twins) {
			c.planMerge(p, m, twins, moved)
		}
	}

	p.apply(c)
	if len(p.links) > 0 {
		c.MoveMarks(c.path, p.places())
	}
}

// planDeletion plans a withdrawal that moves nothing. In a list, a user's deletion reaches the element that stands.
func (c *correction) planDeletion(p *plan, m merge) {
	stays := make(map[int]bool)
	for _, t := range c.listTwins(m) {
		stays[t.mine.number()] = c.hasReturned(t)
		if c.wasDeleted(t.mine, t.theirs) {
			p.delete(t.theirs)
		}
	}
	p.delete(where(m.mine.elements, func(e element) bool { return !stays[e.number()] })...)
}

// hasReturned reports whether the withdrawal has repeated a deletion that was undone since. The element that shows is
// then the only copy.
func (c *correction) hasReturned(t twin) bool {
	withdrawal := c.markerFor(marker.Correction, c.own)
	isByOther := func(n int) bool { return c.MarkOf(n) != withdrawal }
	return t.mine.Shows() && len(t.theirs.Deleted) > 0 && !slices.ContainsFunc(t.theirs.Deleted, isByOther)
}

// isRepairedByHand reports whether users that saw the text twice have deleted most of it once. A correction would then
// delete the rest.
func (c *correction) isRepairedByHand(twins []twin) bool {
	repaired := where(twins, func(t twin) bool { return c.isDeletedAlone(t.mine, t.theirs) || c.isDeletedAlone(t.theirs, t.mine) })
	return len(repaired) > len(twins)/2 && !c.withdrawn(c.own)
}

// isDeletedAlone reports whether a user has deleted an element, and has left its twin in place.
func (c *correction) isDeletedAlone(e, other element) bool {
	return slices.ContainsFunc(e.Deleted, func(n int) bool { return c.isByUser(n) && c.wasShown(other.stretch, []int{n}) })
}

// planMerge plans one withdrawal. Text that users have typed has no twin that says where it belongs, so it goes behind
// the counterpart of the last element that had one. moved has the copies that earlier merges have made of such text.
func (c *correction) planMerge(p *plan, m merge, twins []twin, moved map[int]element) {
	counterparts := make(map[int]element, len(twins))
	for _, t := range twins {
		counterparts[t.mine.number()] = t.theirs
	}
	unsure := c.unsureOf(m.mine, counterparts)
	first, last := m.mine.edges()
	theirs := m.theirs.elements

	to := theirs[0].start() // the place in their insertion that corresponds to the next element
	for _, e := range c.surroundings(m) {
		counterpart, isPaired := counterparts[e.number()]
		if copied, ok := moved[e.number()]; ok {
			counterpart, isPaired = copied, true
		}
		if e.index > last.index && !isPaired {
			to = max(to, theirs[len(theirs)-1].end())
		}
		// Text at the far edge lies beside their insertion already, once this one is gone.
		isInPlace := (e.index < first.index && first.index < theirs[0].index) || (e.index > last.index && last.index > theirs[0].index)

		switch {
		case isPaired && c.hasReturned(twin{e, counterpart}):
			to = counterpart.end()
			if !c.isHelping {
				p.move(e, to, c.target.Part(e.start(), 1))
			}
		case isPaired:
			// The counterpart takes over the element's formats, and a user's deletion of it.
			to = counterpart.end()
			p.delete(e)
			p.link(e, counterpart)
			if c.wasDeleted(e, counterpart) && !unsure[e.number()] {
				p.delete(counterpart)
			}
		case !c.isTyped(e.stretch):
			// The run's elements without a twin are deleted. Formats that end here move to the gap.
			if c.isWrittenBy(c.own, e.Inserted) {
				p.delete(e)
			}
			p.linkToGap(e, to)
		case isInPlace, c.isHelping, c.leavesToOther(e.stretch): // one steward alone moves text, which would otherwise appear twice
		case e.Shows():
			p.move(e, to, c.target.Part(e.start(), 1))
		default:
			// Typed text that was deleted again may still be the end of a format.
			p.linkToGap(e, to)
		}
	}
}

// isWrittenBy reports whether a commit belongs to a run or to one of its carries.
func (c *correction) isWrittenBy(run *changeset, n int) bool {
	return run.has(n) || c.MarkOf(n) == c.markerFor(marker.Carry, run)
}

// isTyped reports whether users have typed a stretch, or a correction has moved their text there.
func (c *correction) isTyped(s *stretch) bool {
	m := c.MarkOf(s.Inserted)
	return !c.own.has(s.Inserted) && (m == "" || (strings.HasPrefix(m, marker.Correction) && m != c.markerFor(marker.Correction, c.own)))
}

// wasDeleted reports whether an element was deleted for a user that did not see its counterpart, or is typed text of
// which another withdrawal has made the copy that stays.
func (c *correction) wasDeleted(e, counterpart element) bool {
	withdrawal := c.markerFor(marker.Correction, c.own)
	return !c.own.endsLine() && slices.ContainsFunc(e.Deleted, func(n int) bool {
		m := c.MarkOf(n)
		isByOther := m != withdrawal && strings.HasPrefix(m, marker.Correction)
		switch {
		case c.Graph.Contains([]int{n}, counterpart.Inserted):
			return false
		case isByOther && c.isTyped(e.stretch) && m != c.MarkOf(e.Inserted):
			// Both have moved it, and must agree on one copy.
			return m > withdrawal
		}
		return m == "" || isByOther
	})
}

// surroundings returns all elements from the start of an insertion to its end. They include the text at its edges whose
// authors knew this insertion and not the other.
func (c *correction) surroundings(m merge) (list []element) {
	belongs := func(i int) bool {
		if i < 0 || i == len(c.stretches) {
			return false
		}
		n := c.stretches[i].Inserted
		return !c.own.has(n) && c.saw(n, c.own) && !c.saw(n, m.theirs.run)
	}
	first, last := m.mine.edges()
	start, end := first.index, last.index
	for belongs(start - 1) {
		start--
	}
	for belongs(end + 1) {
		end++
	}

	for i := start; i <= end; i++ {
		for offset := range c.stretches[i].N {
			list = append(list, element{stretch: &c.stretches[i], offset: offset})
		}
	}
	return list
}

// movedBefore returns the copies that earlier withdrawals have made of typed text, by the numbers of the originals. A late
// deletion or format of an original must reach its copy. No commit records the pairs, but a withdrawal keeps their order.
func (c *correction) movedBefore(merges []merge) map[int]element {
	var typed []element
	for _, m := range merges {
		if m.theirs != nil && len(m.mine.elements) > 0 {
			typed = append(typed, where(c.surroundings(m), func(e element) bool { return c.isTyped(e.stretch) })...)
		}
	}

	moved := make(map[int]element)
	for _, withdrawal := range c.repairs(marker.Correction, c.own) {
		originals := where(typed, func(e element) bool { return slices.ContainsFunc(e.Deleted, withdrawal.has) })
		copies := c.elementsOf(withdrawal)
		if len(copies) != len(originals) { // it has done more than move them
			continue
		}
		for i, e := range originals {
			moved[e.number()] = copies[i]
		}
	}
	return moved
}

// A plan collects edits of a text or list, by its present positions.
type plan struct {
	deleted map[int]bool
	moves   []move
	links   map[int]link // by the number of a withdrawn element

	deletions []int // sorted, once the plan is applied
}

// A move inserts the copy of one element.
type move struct {
	to     int
	data   string
	number int // of the original
}

// A link leads from a withdrawn element to a present one, or to the gap before that.
type link struct {
	pos   int
	isGap bool
}

func (p *plan) delete(elements ...element) {
	for _, e := range elements {
		if e.Shows() {
			p.deleted[e.start()] = true
		}
	}
}

func (p *plan) move(e element, to int, data string) {
	p.delete(e)
	p.moves = append(p.moves, move{to, data, e.number()})
}

func (p *plan) link(e, counterpart element) {
	p.links[e.number()] = link{counterpart.start(), !counterpart.Shows()}
}

func (p *plan) linkToGap(e element, pos int) { p.links[e.number()] = link{pos, true} }

// apply makes the edits from back to front, so that the positions hold.
func (p *plan) apply(c *correction) {
	if len(p.deleted)+len(p.moves) == 0 {
		return
	}
	c.plans[state.PathKey(c.path)] = append(c.plans[state.PathKey(c.path)], p)
	p.deletions = slices.Sorted(maps.Keys(p.deleted))
	slices.SortStableFunc(p.moves, func(a, b move) int { return cmp.Compare(a.to, b.to) })

	deletions := p.deletions
	moves := p.moves
	for len(deletions)+len(moves) > 0 {
		// Each round makes one operation: the last range of deletions, or else all insertions at the last place.
		limit := -1 // the place of the last insertion
		if len(moves) > 0 {
			limit = moves[len(moves)-1].to
		}

		if last := len(deletions) - 1; last >= 0 && deletions[last] >= limit {
			first := last
			for first > 0 && deletions[first-1] == deletions[first]-1 && deletions[first-1] >= limit {
				first--
			}
			c.delete(c.path, deletions[first], last-first+1)
			deletions = deletions[:first]
			continue
		}

		first := sort.Search(len(moves), func(i int) bool { return moves[i].to >= limit })
		var data []byte
		for _, m := range moves[first:] {
			data = append(data, m.data...)
		}
		c.Add(c.path, commit.Op{Code: commit.OpInsert, Pos: limit, Count: len(moves) - first, Data: data})
		moves = moves[:first]
	}
}

// shift returns the position after the plan of the element at pos.
func (p *plan) shift(pos int) int {
	inserted := sort.Search(len(p.moves), func(i int) bool { return p.moves[i].to > pos })
	return pos + inserted - sort.SearchInts(p.deletions, pos)
}

// shifted returns the position of an element after the plans that its text or list has had in this Run.
func (c *correction) shifted(pos int) int {
	for _, p := range c.plans[state.PathKey(c.path)] {
		pos = p.shift(pos)
	}
	return pos
}

// places returns the place of each withdrawn element after the plan, by its number.
func (p *plan) places() map[int]anchor.Place {
	places := make(map[int]anchor.Place, len(p.links)+len(p.moves))
	for number, l := range p.links {
		places[number] = anchor.Place{Pos: p.shift(l.pos), IsGap: l.isGap || p.deleted[l.pos]}
	}
	for i, m := range p.moves {
		places[m.number] = anchor.Place{Pos: m.to + i - sort.SearchInts(p.deletions, m.to)}
	}
	return places
}
