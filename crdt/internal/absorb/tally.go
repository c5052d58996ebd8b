package absorb

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Whatever adds to a counter for a twin adds the same to its tally: a merge, whether it stands or not, its withdrawal, and
// the merge of another twin that has absorbed this one. So the tally alone says by how much the page is off.

// counter makes the page count the twin's amount once.
func (m *merging) counter(p *edit.Path, was, now state.Sum) {
	tally := m.tx.PathOf(m.record.TallyOf(p.Names()))
	amount := now.Minus(m.given(p)).Minus(m.own(tally).total)
	m.add(tally, amount)

	if m.wasReset(p) && !m.base.isUnknown { // an excess has gone with the rest
		amount = now.Minus(was)
	}
	if p.Name.Kind == commit.GrowCounter {
		m.grow(p, amount)
		return
	}
	m.add(p, amount)
}

func (m *merging) add(p *edit.Path, amount state.Sum) {
	if amount == (state.Sum{}) {
		return
	}
	for _, part := range amount.Parts() {
		m.tx.Add(p, commit.Op{Code: commit.OpAdd, Delta: part})
	}
}

// given returns the amount that the page has from the template, and records it for later merges. The record is a
// register, so that concurrent merges do not add it up.
func (m *merging) given(p *edit.Path) (amount state.Sum) {
	record := m.tx.PathOf(m.record.GivenOf(p.Names()))
	if data := m.own(record).data; data != "" {
		n, _ := commit.Value([]byte(data)).(int64)
		amount.Add(n)
		return amount
	}

	if n := m.base.defaults[state.PathKey(p.Names())].total.Int64(); n != 0 {
		m.tx.Put(record, commit.OpSet, n)
		amount.Add(n)
	}
	return amount
}

// wasReset reports whether a counter of the page holds nothing that may stem from a twin.
func (m *merging) wasReset(p *edit.Path) bool {
	return !slices.ContainsFunc(addersOf(m.tx.Find(p)), func(n int) bool { return n <= 0 || receipt.IsAnyMerge(m.markerOf(n)) })
}

// addersOf returns the commits whose amounts a counter holds, and none for anything else.
func addersOf(o *state.Object) (commits []int) {
	if o == nil {
		return nil
	}
	if c, ok := o.Content.(*state.Counter); ok {
		for _, dot := range c.Dots {
			commits = append(commits, dot.Commit)
		}
	}
	return commits
}
