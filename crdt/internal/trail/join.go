package trail

import (
	"slices"
	"sort"
)

// Join returns one trail for two histories. Node 0 of the later one is the horizon of the earlier, which may be nil.
func Join(earlier, later *Trail) *Trail {
	if earlier == nil {
		return later
	}
	seam := len(earlier.Nodes) - 1
	t := &Trail{Nodes: slices.Clone(earlier.Nodes), Sequences: make(map[string][]Run)}
	for _, n := range later.Nodes[1:] {
		n.Parents = slices.Clone(n.Parents)
		for i := range n.Parents {
			n.Parents[i] += seam
		}
		t.Nodes = append(t.Nodes, n)
	}
	for path, runs := range later.Sequences {
		t.Sequences[path] = joinRuns(followCopies(earlier.Sequences[path], runs), runs, seam)
	}
	return t
}

// joinRuns replaces the elements with which the later runs begin by the earlier runs, which it consumes. Deleted ones
// go directly before the next survivor, since later insertions precede them.
func joinRuns(earlier, later []Run, seam int) (runs []Run) {
	for _, r := range later {
		r = r.renumbered(func(node int) int { return node + seam })
		for r.Insert.By == seam && r.N > 0 && len(earlier) > 0 {
			old := &earlier[0]
			if !old.Survives() {
				runs = append(runs, *old)
				earlier = earlier[1:]
				continue
			}
			part := Run{N: min(old.N, r.N), Insert: old.Insert, Deletes: slices.Concat(old.Deletes, r.Deletes)}
			if r.Copies != nil {
				part.Copies = r.Copies[:part.N]
				r.Copies = r.Copies[part.N:]
			}
			runs = append(runs, part)
			r.N -= part.N
			old.N -= part.N
			if old.N == 0 {
				earlier = earlier[1:]
			}
		}
		if r.N > 0 {
			runs = append(runs, r)
		}
	}
	// Only a false trail has survivors left. They must not shift the positions of later versions.
	return append(runs, slices.DeleteFunc(earlier, func(r Run) bool { return r.Survives() })...)
}

// followCopies returns a copy of the earlier runs, with the positions that their copies have at the later horizon.
func followCopies(earlier, later []Run) []Run {
	starts := startsOf(later)
	inherited := make([]int, len(later)+1) // how many elements of the earlier horizon precede each run
	for i, r := range later {
		inherited[i+1] = inherited[i]
		if r.Insert.By == 0 {
			inherited[i+1] += r.N
		}
	}
	follow := func(pos int) int {
		i := sort.SearchInts(inherited, pos+1) - 1
		if pos == None || i == len(later) {
			return None
		}
		return later[i].follow(starts[i], pos-inherited[i])
	}
	earlier = slices.Clone(earlier)
	for i := range earlier {
		copies := slices.Clone(earlier[i].Copies)
		for k, pos := range copies {
			copies[k] = follow(pos)
		}
		earlier[i].Copies = copies
	}
	return earlier
}
