package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// A withdrawal takes back a lost merge's insertions and amounts. Its other edits are in the page and not in the base, and
// the twin may have undone them since. The next merge settles them: as a merge, that counts once however many write it.

// unsettled holds the edits of the lost merges that no standing one has seen.
type unsettled struct {
	commits map[int]bool
	edits   map[string][]lostEdit // by the PathKey of their object, or of the text that it formats
}

type lostEdit struct {
	path []state.Name
	op   commit.Op
}

func (m *merging) findUnsettled() unsettled {
	u := unsettled{make(map[int]bool), make(map[string][]lostEdit)}
	g := &m.tx.Doc().History.Graph
	for _, lost := range m.record.Lost {
		settles := func(r receipt.Receipt) bool { return m.isMerge(r.Commit) && g.Contains([]int{r.Commit}, lost.Commit) }
		if slices.ContainsFunc(m.record.Standing, settles) {
			continue
		}
		for n := lost.Commit; m.markerOf(n) == m.record.Marker(lost.Key); n = g.Parents(nil, n)[0] {
			u.commits[n] = true
			for path, op := range m.read.Edits(n) {
				key := state.PathKey(state.FormattedText(path))
				u.edits[key] = append(u.edits[key], lostEdit{path, op})
			}
		}
	}
	return u
}

func (u unsettled) at(p *edit.Path) []lostEdit { return u.edits[state.PathKey(p.Names())] }

// areAll reports whether there are some commits, and only unsettled ones.
func (u unsettled) areAll(commits []int) bool {
	return len(commits) > 0 && !slices.ContainsFunc(commits, func(n int) bool { return !u.commits[n] })
}

// hasCleared reports whether a lost merge has removed a register.
func (u unsettled) hasCleared(p *edit.Path) bool {
	return slices.ContainsFunc(u.at(p), func(e lostEdit) bool { return e.op.Code == commit.OpClear })
}

// settleSet takes back the lost merges' additions and removals that the twin has taken back.
func (m *merging) settleSet(p *edit.Path, now []string) {
	own := m.own(p).elements
	for _, e := range m.unsettled.at(p) {
		_, isWanted := slices.BinarySearch(now, string(e.op.Data))
		_, isThere := slices.BinarySearch(own, string(e.op.Data))
		switch {
		case e.op.Code == commit.OpRemove && isWanted && !isThere:
			m.tx.Add(p, commit.Op{Code: commit.OpAdd, Data: e.op.Data})
		case e.op.Code == commit.OpAdd && isThere && !isWanted:
			m.tx.Add(p, commit.Op{Code: commit.OpRemove, Data: e.op.Data})
		}
	}
}

// settleMarks does so for the formats of a text. It adds those that must return to changed, and returns the removals.
func (m *merging) settleMarks(p *edit.Path, now value, changed map[string]marks.Mark) (removals []anchor.Write) {
	for _, e := range m.unsettled.at(p) {
		name := e.path[len(e.path)-1]
		id, isMark := strings.CutSuffix(name.Key, m.markSuffix())
		if !isMark || name.Kind != commit.Register {
			continue
		}

		mark, isWanted := now.marks[id]
		switch o := m.tx.Doc().State.Root.Descend(e.path); {
		case e.op.Code == commit.OpClear && isWanted && !o.IsThere():
			changed[id] = mark
		case e.op.Code == commit.OpSet && o.IsThere() && !isWanted:
			removals = append(removals, anchor.Clear(name.Key))
		}
	}
	return removals
}
