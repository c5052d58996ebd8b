package migrate

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// lineEndsBehind returns the commits of the line ends that some commits make, undo, redo or repair, ascending.
func (v *Reviewer) lineEndsBehind(read *core.Reader, commits []int) (ends []int) {
	var targets []int
	for _, n := range commits {
		m := v.doc.Markers().Of(n)
		if _, isCritical := v.doc.History.Graph.Critical(n); m == marker.LineEnd && !isCritical {
			targets = append(targets, n)
		}
		targets = append(targets, v.targetsOf(n, m)...)
	}

	seen := make(map[int]bool)
	for i := 0; i < len(targets); i++ {
		n := targets[i]
		if seen[n] {
			continue
		}
		seen[n] = true
		targets = append(targets, v.targetsOf(n, read.Marker(n))...)
		if read.Marker(n) == marker.LineEnd {
			ends = append(ends, n)
		}
	}
	slices.Sort(ends)
	return ends
}

// targetsOf returns the commits that commit n, with this marker, undoes or repairs.
func (v *Reviewer) targetsOf(n int, m string) []int {
	h := v.doc.History
	if !marker.IsRepair(m) {
		return h.Undos[n]
	}
	return h.Known([]commit.ID{repair.TargetOf(m)})
}
