package repair

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A list can only insert and delete, so concurrent replacements of one element both stay. The history shows which element
// has taken the place of which. That place is a slot, and like a register it keeps the value of the best commit.

// Slots deletes the elements that have lost their slot, in the lists that some commits replace by index. They are given in
// ascending order. It reports false if a list must wait until the other edits are applied.
func Slots(d *Doc, replacing []int) (complete bool) {
	d.plans = make(map[string][]*plan)
	complete = true
	seen := make(map[string]bool)
	for _, n := range replacing {
		for path := range state.Edits(d.Ops(n)) {
			if path[len(path)-1].Kind != commit.List || seen[state.PathKey(path)] {
				continue
			}
			seen[state.PathKey(path)] = true

			c := &correction{ranking: &ranking{Doc: d}, own: &changeset{commits: []int{n}}, path: path, target: d.Object(path)}
			if c.target.isThere() {
				c.repair(marker.Correction, c.slots)
			}
			complete = complete && !c.deferred
		}
	}
	return complete
}

func (c *correction) slots() {
	predecessors, shown := c.replacements()
	slotOf := func(e element) int {
		number := e.number()
		for previous, ok := predecessors[number]; ok; previous, ok = predecessors[number] {
			number = previous
		}
		return number
	}

	// The best element of a slot comes first. One that its author had seen beside it was left there on purpose.
	slices.SortStableFunc(shown, func(a, b element) int { return c.compareRanks(b.Inserted, a.Inserted) })
	holders := make(map[int]element)
	p := &plan{deleted: make(map[int]bool)}
	for _, e := range shown {
		slot := slotOf(e)
		if holder, isTaken := holders[slot]; !isTaken {
			holders[slot] = e
		} else if !c.Graph.Contains([]int{holder.Inserted}, e.Inserted) {
			p.delete(e)
		}
	}
	p.apply(c)
}

func (d *Doc) compareRanks(a, b int) int {
	switch {
	case a == b:
		return 0
	case d.Beats(a, b):
		return 1
	}
	return -1
}

// replacements maps each element that has replaced another to that one, by their numbers, and returns those of them that
// are shown. It begins at the last critical commit, since no earlier replacement has a rival among the later ones.
func (c *correction) replacements() (predecessors map[int]int, shown []element) {
	oldest, _ := c.Graph.Base(c.own.first())
	transactions := c.replacingTransactions(oldest + 1)
	inserted, deleted := make(map[int][]element), make(map[int][]element)
	for i := range c.outline() {
		s := &c.stretches[i]
		add := func(to map[int][]element, n int) {
			first, replaces := transactions[n]
			for offset := 0; replaces && offset < s.N; offset++ {
				to[first] = append(to[first], element{stretch: s, offset: offset})
			}
		}
		add(inserted, s.Inserted)
		for _, n := range s.Deleted {
			add(deleted, n)
		}
	}

	predecessors = make(map[int]int)
	for first, list := range inserted {
		for k, e := range list {
			// Any writer can forge such a commit. Predecessors are older, so that they form no cycle.
			if len(list) != len(deleted[first]) || deleted[first][k].number() >= e.number() {
				break
			}
			predecessors[e.number()] = deleted[first][k].number()
			if e.shown() {
				shown = append(shown, e)
			}
		}
	}
	slices.SortFunc(shown, func(a, b element) int { return cmp.Compare(a.start(), b.start()) })
	return predecessors, shown
}

// replacingTransactions maps the commits that replace by index, from one on, to the first of their transaction.
func (d *Doc) replacingTransactions(from int) map[int]int {
	first := make(map[int]int)
	for n := max(from, 1); n < d.Graph.Len(); n++ {
		if !d.Replaces(n) {
			continue
		}
		first[n] = n
		parent := d.Graph.Parents(nil, n)[0]
		if earlier, ok := first[parent]; ok && marker.Continues(d.Ops(n), d.IDs[parent]) {
			first[n] = earlier
		}
	}
	return first
}
