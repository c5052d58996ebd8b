package absorb

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A grow-only counter cannot subtract, so a merge restarts it: it clears it and adds the lesser sum. Concurrent restarts
// each repeat what both had seen. The next merge finds the true sum in the history, where a restart counts only with its
// difference.

// grow adds an amount of any sign to a grow-only counter.
func (m *merging) grow(p *edit.Path, amount state.Sum) {
	var zero state.Sum
	shown := m.own(p).total
	sum := shown
	isOther := func(n int) bool { return !m.restarts(n, p.Names()) }
	if len(slices.DeleteFunc(addersOf(m.tx.Find(p)), isOther)) > 1 {
		sum = m.trueSum(p.Names())
	}
	if sum == shown && amount.Compare(zero) >= 0 {
		m.add(p, amount)
		return
	}

	m.tx.Clear(p)
	wanted := slices.MaxFunc([]state.Sum{zero, sum.Plus(amount)}, state.Sum.Compare)
	for _, part := range wanted.Parts() { // also 0, by which a concurrent restart is noticed
		m.tx.Add(p, commit.Op{Code: commit.OpAdd, Delta: part})
	}
}

// restarts reports whether a commit of the page restarts a counter.
func (m *merging) restarts(n int, path []state.Name) bool {
	return receipt.IsAnyMerge(m.markerOf(n)) && m.stepOf(n, path).clears
}

// A step is one commit's change of a grow-only counter.
type step struct {
	commit int
	clears bool
	added  state.Sum // after any clearing
}

// trueSum returns what a grow-only counter would show if restarts had subtracted.
func (m *merging) trueSum(path []state.Name) state.Sum {
	page := m.tx.Doc()
	graph := &page.History.Graph
	var additions []step
	var removals []int // by users
	sumAt := func(version []int) (sum state.Sum) {
		seen := slices.DeleteFunc(slices.Clone(removals), func(n int) bool { return !graph.Contains(version, n) })
		for _, s := range additions {
			isRemoved := slices.ContainsFunc(seen, func(n int) bool { return n != s.commit && graph.Contains([]int{n}, s.commit) })
			if graph.Contains(version, s.commit) && !isRemoved {
				sum = sum.Plus(s.added)
			}
		}
		return sum
	}

	for _, s := range m.stepsOf(path) {
		if m.restarts(s.commit, path) {
			s.added = s.added.Minus(sumAt(graph.Parents(nil, s.commit)))
		} else if s.clears {
			removals = append(removals, s.commit)
		}
		additions = append(additions, s)
	}
	return sumAt(page.Rules.Tips())
}

// stepsOf returns the history of a grow-only counter. Its first step has the amount that is compacted.
func (m *merging) stepsOf(path []state.Name) []step {
	page := m.tx.Doc()
	steps := []step{{}}
	if page.History.Compacted() {
		past, err := page.At(page.History.IDs[:1])
		if m.read.Fail(err); err == nil {
			steps[0].added = valueOf(past.History, past.State.Root.Descend(path)).total
		}
	}

	for n := 1; n < page.History.Count(); n++ {
		if s := m.stepOf(n, path); s != (step{commit: n}) && !page.IsVoid(n) {
			steps = append(steps, s)
		}
	}
	return steps
}

func (m *merging) stepOf(n int, path []state.Name) step {
	s := step{commit: n}
	for at, op := range m.read.Edits(n) {
		switch {
		case len(at) > len(path) || !slices.Equal(at, path[:len(at)]):
		case op.Code == commit.OpClear:
			s = step{commit: n, clears: true}
		case op.Code == commit.OpAdd:
			s.added.Add(op.Delta)
		}
	}
	return s
}
