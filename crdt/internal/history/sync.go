package history

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Since returns the commits in the version heads but not in the version have, parents before
// children. Unknown commits are ignored.
func (h *History) Since(heads, have []commit.ID) []commit.ID {
	spans, _ := h.Graph.Diff(h.Known(heads), h.Known(have))
	var list []commit.ID
	for _, s := range slices.Backward(spans) {
		if s.First == 0 && h.Compacted() {
			s.First = 1 // commit 0 stands for the base, and has no block here
		}
		list = append(list, h.IDs[s.First:s.End]...)
	}
	return list
}

// Landmarks returns up to most commits that summarize the history for a peer: the horizon floor unless it is negative,
// the current heads, and the heads of 1, 2, 4, 8… commits ago.
func (h *History) Landmarks(floor, most int) []commit.ID {
	n := h.Count()
	var list []commit.ID
	seen := make(map[int]bool)
	if floor >= 0 && most > 0 {
		seen[floor] = true
		list = append(list, h.IDs[floor])
	}
	for back := 0; back < n; back = max(1, 2*back) {
		for _, c := range h.Graph.Prefix(n - back) {
			if len(list) == most {
				return list
			}
			if !seen[c] {
				seen[c] = true
				list = append(list, h.IDs[c])
			}
		}
	}
	return list
}

// Without returns up to most heads of the history that remains without the lacked commits.
func (h *History) Without(lacked []commit.ID, most int) []commit.ID {
	older := make([]bool, h.Count()) // than another that is not lacked
	without := make(map[int]bool, len(lacked))
	for _, n := range h.Known(lacked) {
		without[n] = true
	}
	var list []commit.ID
	var parents []int
	for n := h.Count() - 1; n >= 0 && len(list) < most; n-- {
		if without[n] {
			continue
		}
		if !older[n] {
			list = append(list, h.IDs[n])
		}
		parents = h.Graph.Parents(parents[:0], n)
		for _, p := range parents {
			older[p] = true
		}
	}
	return list
}
