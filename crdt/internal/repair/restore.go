package repair

import (
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An update brings back two kinds of content: what an outdated run has removed, and an insertion that was withdrawn
// although it stands. A deleted element never returns, so a text or list gets copies.

// removals restores the content that only outdated runs have removed.
func (u *update) removals() {
	seen := make(map[string]bool)
	for _, run := range u.runs {
		for _, e := range run.effects {
			isRemoval := e.deleted || (e.cleared && !e.set && !e.adds())
			if key := state.PathKey(e.path); isRemoval && !seen[key] {
				seen[key] = true
				u.restore(run, *e)
			}
		}
	}
}

// restore handles one removal of an object, or of elements in it. A removal that a user has made too stays.
func (u *update) restore(remover *changeset, e effect) {
	if !e.cleared {
		u.restoreElements(e.path)
		return
	}

	// The object returns only if its remover is outdated.
	current, outdated := u.current(u.runs, e.path, func(s *changeset) any { return s.removes(e.path) })
	isUnseenEdit := func(s *changeset) bool { return isEdit(s) && !u.saw(remover.first(), s) }
	if !slices.Contains(outdated, remover) || u.all.removes(e.path, isUnseenEdit) {
		return
	}

	// Write back each value that the newer run has read and kept.
	leader := u.best(current)
	for _, leaf := range u.leavesBelow(remover, e.path) {
		_, wasKept := u.reading(leader)[state.PathKey(leaf.Path)]
		if !wasKept || leader.removes(leaf.Path) || u.all.removes(leaf.Path, isUnseenEdit) {
			continue
		}
		switch leaf.Path[len(leaf.Path)-1].Kind {
		case commit.Register:
			if !u.Object(leaf.Path).hasValue() {
				u.setRegister(updatePrefix, leaf.Path, leaf.Data)
			}
		case commit.Counter:
			// Additions add up, so one steward restores the amount, and the others take back theirs.
			if u.actor(outdated) != u.own {
				leaf.Amount = state.Sum{}
			}
			u.settle(restorePrefix, leaf.Path, leaf.Amount)
		default:
			u.restoreElements(leaf.Path)
		}
	}
}

// leavesBelow returns the values at and below a path that a run has read, in a fixed order.
func (u *update) leavesBelow(run *changeset, path []Name) []Leaf {
	if u.sorted[run] == nil {
		u.sorted[run] = slices.Sorted(maps.Keys(u.reading(run)))
	}
	prefix := state.PathKey(path)
	first, _ := slices.BinarySearch(u.sorted[run], prefix)

	var leaves []Leaf
	for _, key := range u.sorted[run][first:] {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		leaves = append(leaves, u.reading(run)[key])
	}
	return leaves
}

// restoreElements inserts copies of the elements of a text or list that only outdated runs have deleted.
func (u *update) restoreElements(path []Name) {
	c := u.on(u.own, path)
	if c.target == nil || u.restored[state.PathKey(path)] {
		return
	}
	u.restored[state.PathKey(path)] = true // the removals of a map and of its text both lead here

	missed, deleters := u.missedElements(c)
	u.keepCopies(c, restorePrefix, missed, deleters)
}

// reinstate inserts copies of the insertions that stand, but were withdrawn.
//
// A steward withdraws by the runs that it knows, and release 0.4.0 by rank alone. With three runs, each may thus have
// withdrawn in favour of another. All stewards agree on the survivor once they have all runs, so one can bring it back.
func (u *update) reinstate(path []Name) {
	c := u.on(u.own, path)
	isVoid := func(run *changeset) bool { return run.void }
	if c.target == nil || slices.ContainsFunc(u.all.runs[u.own.marker], isVoid) { // a revival stands in for a void run
		return
	}

	var missed []element
	var owners []*changeset
	for _, run := range where(u.runs, c.withdrawn) {
		contested := u.on(run, path)
		contested.stretches = c.outline()
		if list := contested.withdrawnSurvivors(); len(list) > 0 {
			missed = append(missed, list...)
			owners = append(owners, run)
		}
	}
	u.keepCopies(c, reinstatePrefix, missed, owners)
}

// withdrawnSurvivors returns the elements of the run's standing insertions that only its withdrawal has deleted.
func (c *correction) withdrawnSurvivors() (list []element) {
	k := c.newContest()
	if k == nil {
		return nil
	}

	withdrawal := c.markerFor(marker.Correction, c.own)
	isOtherDeletion := func(n int) bool { return c.MarkOf(n) != withdrawal }
	isOnlyWithdrawn := func(e element) bool { return !e.Shows() && !slices.ContainsFunc(e.Deleted, isOtherDeletion) }
	for _, mine := range k.insertions[c.own] {
		if k.survivorOf(mine) == mine {
			list = append(list, where(mine.elements, isOnlyWithdrawn)...)
		}
	}
	return list
}

// keepCopies inserts one copy of each missed element, if that falls to this steward. Otherwise it deletes the copies that
// the steward has made under the marker. runs are the runs that have caused the elements' deletion.
func (u *update) keepCopies(c *correction, prefix string, missed []element, runs []*changeset) {
	earlier := c.repairs(prefix, u.own)
	hasCopies := len(earlier)%2 == 1 // insertions and their withdrawals alternate
	needsCopies := len(missed) > 0 && u.actor(runs) == u.own
	if hasCopies == needsCopies {
		return
	}

	// Positions refer to the state before this Run, so earlier edits of the object must be accounted for.
	isUnedited := u.Begin(c.path, u.markerFor(prefix, u.own))
	if !isUnedited && len(u.plans[state.PathKey(c.path)]) == 0 { // only a plan says how it has moved the positions
		u.deferred = true
		return
	}

	p := &plan{deleted: make(map[int]bool)}
	if needsCopies {
		for _, e := range missed {
			p.moves = append(p.moves, move{c.shifted(e.start()), e.data, e.number()})
		}
	} else {
		for _, at := range c.passages(func(n int) bool { return slices.Contains(earlier, u.all.byCommit[n]) }) {
			for pos := at.start; pos < at.end; pos++ {
				p.deleted[c.shifted(pos)] = true
			}
		}
	}
	p.apply(c)
}

// missedElements returns the elements that a current run has kept and only outdated ones have deleted, and those runs.
// A deleted element has no content any more, so that comes from the text which its deleter has read.
func (u *update) missedElements(c *correction) (missed []element, deleters []*changeset) {
	offsets := make(map[*changeset]int) // in the text that each run has read
	contents := make(map[*changeset][]string)
	for i := range c.outline() {
		s := &c.stretches[i]
		readers := where(u.runs, func(run *changeset) bool { return c.wasShown(s, u.before(run)) })
		if by := u.outdatedDeleters(c, s, readers); len(by) > 0 {
			run := by[0]
			if contents[run] == nil {
				contents[run] = splitElements(c.target.Kind, u.reading(run)[state.PathKey(c.path)].Data)
			}
			for k := 0; k < s.N && offsets[run]+k < len(contents[run]); k++ {
				missed = append(missed, element{stretch: s, offset: k, data: contents[run][offsets[run]+k]})
			}
			deleters = append(deleters, by...)
		}
		for _, run := range readers {
			offsets[run] += s.N
		}
	}
	return missed, deleters
}

// outdatedDeleters returns the runs that have deleted a stretch, if all are outdated and nothing else has deleted it.
func (u *update) outdatedDeleters(c *correction, s *stretch, readers []*changeset) []*changeset {
	if len(s.Deleted) == 0 || slices.ContainsFunc(s.Deleted, func(n int) bool { return !slices.Contains(readers, u.all.byCommit[n]) }) {
		return nil
	}
	deletes := func(run *changeset) bool { return slices.ContainsFunc(s.Deleted, run.has) }
	_, outdated := u.current(readers, c.path, func(run *changeset) any { return deletes(run) })
	return where(outdated, deletes)
}
