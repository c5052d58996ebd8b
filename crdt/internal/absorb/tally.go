package absorb

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An addition is an amount that a merge or its repair has added to a tally.
type addition struct {
	marker string
	first  int // commit of its transaction
	amount int64
}

// corrected returns the total that a tally will have once equal concurrent merges count once. Their authors take the
// surplus back, so a merge that did so too would subtract it twice.
func (m *merging) corrected(tally *edit.Path) (total state.Sum) {
	o := m.tx.Find(tally)
	if !o.IsThere() {
		return total
	}

	h, read := m.tx.Doc().History, m.tx.Doc().Reader()
	var all []addition
	for _, dot := range o.Content.(*state.Counter).Dots {
		all = append(all, additionOf(h, read, dot))
	}
	m.tx.Err = cmp.Or(m.tx.Err, read.Err)

	for _, a := range all {
		if !a.awaitsCorrection(h, all) {
			total.Add(a.amount)
		}
	}
	return total
}

func additionOf(h *history.History, read *core.Reader, dot state.Dot) addition {
	a := addition{first: dot.Commit, amount: dot.Delta}
	if isSealed := dot.Commit < h.Count(); isSealed {
		a.marker = read.Marker(dot.Commit)
	}
	for marker.IsNamed(a.marker) {
		parent := h.Graph.Parents(nil, a.first)[0]
		if read.Marker(parent) != a.marker || !marker.Continues(read.Ops(a.first), h.IDs[parent]) {
			break
		}
		a.first = parent
	}
	return a
}

// awaitsCorrection reports whether a better rival has added to the tally too, and a has not been taken back yet.
func (a addition) awaitsCorrection(h *history.History, all []addition) bool {
	beats := func(b addition) bool {
		return b.marker == a.marker && h.Beats(b.first, a.first) && !h.Graph.Contains([]int{b.first}, a.first)
	}
	if !marker.IsNamed(a.marker) || !slices.ContainsFunc(all, beats) {
		return false
	}
	correction := marker.Correction + ":" + h.IDs[a.first].String()
	return !slices.ContainsFunc(all, func(b addition) bool { return b.marker == correction })
}
