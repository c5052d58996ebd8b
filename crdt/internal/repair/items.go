package repair

import (
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// A new item's ID derives from its content, so an outdated run makes items that the current one lacks. An update
// hides them, and repeats their edits in the items that have succeeded them. An item stays if that would lose an edit.
// A hidden item keeps its content, and so can return when such an edit arrives late.

// An item is a collection's item that a run has made.
type item struct {
	path   []Name
	makers []*changeset
	words  words
	edits  []edit // of users, in the order of their commits
}

// An edit is a user's change of an object in an item.
type edit struct {
	*effect
	by *changeset
}

// items hides the outdated items that the runs have made, and carries their edits. Several edits may add to one counter, and
// each addition must count once however often this runs. So counters are settled last, by their sums.
func (u *update) items(paths [][]Name) {
	made := u.describe(paths)
	sums := make(map[string]state.Sum) // that are carried to each counter
	counters := make(map[string][]Name)

	for _, x := range made {
		// An item stays, or returns, unless a newer run lacks it and all its edits can move to a successor.
		leader := u.outdating(x)
		if leader == nil {
			u.show(x)
			continue
		}

		edits := where(x.edits, func(e edit) bool { return !u.sawHidden(e.by, x) })
		successor := u.successorOf(x, leader, made, edits)
		if !u.canCarry(x, leader, successor, edits) {
			u.show(x)
			continue
		}

		// Hide it, and repeat the edits in the successor. Each steward sums only the additions of its own run's author.
		u.setRegister(updatePrefix, liveKeyOf(x.path), "")
		if successor == nil {
			continue
		}
		edits = where(edits, func(e edit) bool { return e.changes() && !u.saw(e.by.first(), leader) })
		for _, e := range edits {
			to := slices.Concat(successor.path, e.path[len(x.path):])
			if e.counted && u.AuthorOf(e.by.first()) == u.AuthorOf(u.own.first()) {
				sums[state.PathKey(to)] = sums[state.PathKey(to)].Plus(e.added)
				counters[state.PathKey(to)] = to
			}
			u.carry(x, e, edits, to)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(counters)) {
		u.settle(marker.Correction, counters[key], sums[key])
	}
}

// describe returns the items that not all runs have made, or that an update has hidden.
func (u *update) describe(paths [][]Name) []*item {
	var list []*item
	byPath := make(map[string]*item)
	for _, path := range paths {
		live := liveKeyOf(path)
		makers := where(u.runs, func(s *changeset) bool { return s.on(live).set })
		if len(makers) < len(u.all.writersOf(u.runs, path[:len(path)-1])) || u.isUpdated(live) {
			byPath[state.PathKey(path)] = &item{path: path, makers: makers, words: make(words)}
			list = append(list, byPath[state.PathKey(path)])
		}
	}

	// Collect the users' edits of each item, and the words that its makers have written into it.
	for _, s := range slices.Concat(u.runs, where(u.all.list(), isEdit)) {
		for _, e := range s.effects {
			for _, path := range itemsAbove(e.path) {
				switch x := byPath[state.PathKey(path)]; {
				case x == nil:
				case isEdit(s):
					x.edits = append(x.edits, edit{e, s})
				case slices.Contains(x.makers, s):
					maps.Copy(x.words, e.words())
				}
			}
		}
	}
	return list
}

// outdating returns the best run that lacks an item because it has read newer content than all its makers, or nil.
func (u *update) outdating(x *item) *changeset {
	return u.best(where(u.all.writersOf(u.runs, x.path[:len(x.path)-1]), func(rival *changeset) bool {
		hadIt := slices.ContainsFunc(x.edits, func(e edit) bool { return u.saw(rival.first(), e.by) })
		isCurrent := func(maker *changeset) bool { return !u.outdates(rival, maker, x.path, x.words) }
		return !hadIt && !slices.ContainsFunc(x.makers, isCurrent)
	}))
}

// sawHidden reports whether an edit has followed an update that hid the item. Only an undo writes to a hidden item.
func (u *update) sawHidden(s *changeset, x *item) bool {
	live := liveKeyOf(x.path)
	seen := u.all.changing(live, func(o *changeset) bool { return u.isUpdate(o) && u.saw(s.first(), o) })
	return len(seen) > 0 && !u.best(seen).on(live).set && !s.on(live).set
}

// show brings back an item that an update has hidden, unless it was deleted or erased.
func (u *update) show(x *item) {
	live := liveKeyOf(x.path)
	if u.isUpdated(live) && !u.all.removes(live, isEdit) && u.Object(placeOf(x.path)).hasValue() {
		u.setRegister(updatePrefix, live, x.makers[0].on(live).value)
	}
}

// successorOf returns the one item of the leading run that stands for an edited item of an outdated one, or nil. The
// two differ only as the contents do that their runs have read.
func (u *update) successorOf(x *item, leader *changeset, made []*item, edits []edit) (successor *item) {
	if len(edits) == 0 || x.path[len(x.path)-2].Key == docitem.MapKey { // a key is an identity of its own
		return nil
	}

	revisions := u.revisionsBetween(leader, x.makers[0])
	for _, y := range made {
		// A candidate lies in the same collection, and the outdated run has not made it too.
		isCandidate := slices.Contains(y.makers, leader) && !slices.Contains(y.makers, x.makers[0])
		if !isCandidate || !isBelow(y.path, x.path[:len(x.path)-1]) || len(y.path) != len(x.path) {
			continue
		}

		// Its words must be the same, or one revision must account for all that differ.
		lost := x.words.without(y.words)
		gained := y.words.without(x.words)
		explains := func(v revision) bool {
			return v.was.meets(x.words) && v.is.meets(y.words) && lost.isWithin(v.lost) && gained.isWithin(v.gained)
		}
		if len(lost)+len(gained) > 0 && !slices.ContainsFunc(revisions, explains) {
			continue
		}

		if successor != nil {
			return nil // a wrong guess would put the edits into another row
		}
		successor = y
	}
	return successor
}

// canCarry reports whether hiding an item loses none of its edits.
func (u *update) canCarry(x *item, leader *changeset, successor *item, edits []edit) bool {
	if u.all.removes(liveKeyOf(x.path), isEdit) && !u.Object(liveKeyOf(x.path)).hasValue() {
		return true // a user has deleted it
	}
	if u.hasAdoptedChildren(x) {
		return false
	}

	for _, e := range edits {
		kind := e.path[len(e.path)-1].Kind
		isFormat := slices.ContainsFunc(e.path, func(n Name) bool { return strings.HasPrefix(n.Key, marks.KeyPrefix) })
		switch {
		case slices.Equal(e.path, placeOf(x.path)), !e.changes(): // a move does not keep an item
		case successor == nil, isFormat, kind == commit.List:
			return false
		case u.saw(e.by.first(), leader): // its author saw both items, and chose this one
			return false
		case kind == commit.Counter && !u.hasRankedRun(e.by):
			return false
		case kind == commit.Text && !u.canCarryText(x, e, edits):
			return false
		}
	}
	return true
}

// hasRankedRun reports whether the author of an edit writes updates. Only that author carries an addition to a counter,
// so that it counts once.
func (u *update) hasRankedRun(s *changeset) bool {
	return slices.ContainsFunc(u.runs, func(run *changeset) bool { return run.isRanked && u.AuthorOf(run.first()) == u.AuthorOf(s.first()) })
}

// canCarryText reports whether a single diff finds all edits of a text. That holds if they have one author, who has
// edited the copy that its own run has made.
func (u *update) canCarryText(x *item, e edit, edits []edit) bool {
	for _, other := range edits {
		if slices.Equal(other.path, e.path) && u.AuthorOf(other.by.first()) != u.AuthorOf(e.by.first()) {
			return false
		}
	}
	seen := where(x.makers, func(s *changeset) bool { return u.saw(e.by.first(), s) })
	return len(seen) == 1 && seen[0].isRanked && u.AuthorOf(seen[0].first()) == u.AuthorOf(e.by.first())
}

// hasAdoptedChildren reports whether a user has put an item of a tree below this one.
func (u *update) hasAdoptedChildren(x *item) bool {
	if u.parents == nil {
		u.parents = make(map[string]bool)
		for _, s := range where(u.all.list(), isEdit) {
			for _, e := range s.effects {
				if e.set && slices.Equal(e.path, placeOf(recordOf(e.path))) {
					move, _ := docitem.ParseMove(commit.Value([]byte(e.value)))
					u.parents[move.To.Parent] = true
				}
			}
		}
	}
	return u.parents[x.path[len(x.path)-1].Key]
}

// carry repeats an edit of a hidden item at a path in its successor, once. An edit of the successor itself wins.
func (u *update) carry(x *item, e edit, edits []edit, to []Name) {
	c := u.on(u.own, to)
	isCarried := slices.ContainsFunc(c.repairs(marker.Correction, u.own), func(s *changeset) bool { return u.saw(s.first(), e.by) })
	isReplaced := slices.ContainsFunc(edits, func(later edit) bool {
		return isBelow(e.path, later.path) && later.by != e.by && u.Beats(later.by.first(), e.by.first())
	})
	if isCarried || isReplaced {
		return
	}

	// Counters are missing here, because items settles them by their sums.
	switch kind := to[len(to)-1].Kind; {
	case e.cleared && !e.set && !e.adds():
		if c.target.isThere() {
			u.write(marker.Correction, to, commit.Op{Code: commit.OpClear})
		}
	case kind == commit.Register:
		isDeleted := u.all.removes(liveKeyOf(to[:len(x.path)]), isEdit)
		if len(u.all.changing(to, isEdit)) == 0 && !isDeleted {
			u.setRegister(marker.Correction, to, e.value)
		}
	case kind == commit.Text && u.AuthorOf(e.by.first()) == u.AuthorOf(u.own.first()):
		u.carryText(e, c)
	}
}

// carryText applies the edits of a text, up to the last, to the successor's.
func (u *update) carryText(last edit, to *correction) {
	if len(to.repairs(marker.Correction, u.own)) > 0 {
		return
	}
	if !u.Begin(to.path, u.markerFor(marker.Correction, u.own)) {
		u.deferred = true
		return
	}

	var edited string // as its author has last seen it
	for _, leaf := range u.Content([]int{last.by.last()}) {
		if slices.Equal(leaf.Path, last.path) {
			edited = leaf.Data
		}
	}
	base := u.own.on(last.path).text()
	u.Rebase(to.path, RunsBetween(base, to.target.content()), RunsBetween(base, edited), []rune(edited))
}
