package crdt

import (
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Since returns the commits in the version heads but not in the version have, parents before
// children. Unknown commits are ignored.
func (d *Doc) Since(heads, have []commit.ID) []commit.ID {
	spans, _ := d.history.graph.Diff(d.knownNumbers(heads), d.knownNumbers(have))
	var list []commit.ID
	for _, s := range slices.Backward(spans) {
		if s.First == 0 && d.base != nil {
			s.First = 1 // commit 0 stands for the base, and has no block here
		}
		list = append(list, d.history.ids[s.First:s.End]...)
	}
	return list
}

// knownNumbers returns the sorted numbers of those commits that are applied.
func (d *Doc) knownNumbers(ids []commit.ID) []int {
	var version []int
	for _, id := range ids {
		if n, ok := d.history.number(id); ok {
			version = append(version, n)
		}
	}
	slices.Sort(version)
	return slices.Compact(version)
}

// Landmarks returns up to most commits that summarize this replica's history for a peer: the
// current heads, and the heads of 1, 2, 4, 8… commits ago. A peer that knows one of these
// versions need not send it, so duplicates at most double a transfer. The horizon, if any,
// comes first, so that a compacted peer can decide whether to send its base.
func (d *Doc) Landmarks(most int) []commit.ID {
	n := d.count()
	var list []commit.ID
	seen := make(map[int]bool)
	if floor := d.history.floor(); floor >= 0 && most > 0 {
		seen[floor] = true
		list = append(list, d.history.ids[floor])
	}
	for back := 0; back < n; back = max(1, 2*back) {
		for _, c := range d.history.graph.Prefix(n - back) {
			if len(list) == most {
				return list
			}
			if !seen[c] {
				seen[c] = true
				list = append(list, d.history.ids[c])
			}
		}
	}
	return list
}

// count returns the number of applied commits, including a base's horizon.
func (d *Doc) count() int {
	n := d.history.graph.Len()
	if d.open != nil {
		n--
	}
	return n
}

// Recent returns the number of commits after the horizon, or of all commits if there is none.
// Replicas with the same horizon can compare it, compacted or not.
func (d *Doc) Recent() int { return d.count() - d.history.floor() - 1 }

// Gens yields the commits counted by Recent and their generations, parents before children.
func (d *Doc) Gens() iter.Seq2[commit.ID, uint64] {
	return func(yield func(commit.ID, uint64) bool) {
		for n := d.history.floor() + 1; n < d.count(); n++ {
			if !yield(d.history.ids[n], uint64(d.history.gens[n])) {
				return
			}
		}
	}
}

// Without returns up to most heads of the history that remains without the lacked commits.
func (d *Doc) Without(lacked []commit.ID, most int) []commit.ID {
	older := make([]bool, d.count()) // than another that is not lacked
	without := make(map[int]bool, len(lacked))
	for _, n := range d.knownNumbers(lacked) {
		without[n] = true
	}
	var list []commit.ID
	var parents []int
	for n := d.count() - 1; n >= 0 && len(list) < most; n-- {
		if without[n] {
			continue
		}
		if !older[n] {
			list = append(list, d.history.ids[n])
		}
		parents = d.history.graph.Parents(parents[:0], n)
		for _, p := range parents {
			older[p] = true
		}
	}
	return list
}

// AuthorOf returns the author of an applied commit.
func (d *Doc) AuthorOf(id commit.ID) (a commit.Author, ok bool) {
	n, ok := d.history.number(id)
	if !ok {
		return a, false
	}
	return d.history.authorOf(n), true
}

// Members returns the authors that have a role.
func (d *Doc) Members() map[commit.Author]commit.Role {
	members := make(map[commit.Author]commit.Role)
	for _, m := range d.Devices() {
		members[m.Card.Device] = m.Role
	}
	for a := range d.history.grants {
		if role := d.Role(a); role > commit.None {
			members[a] = role
		}
	}
	return members
}
