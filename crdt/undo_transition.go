package crdt

import (
	"maps"
	"slices"
)

// An undo is a commit of ordinary edits, so it hides whose work it has brought back: the restored
// value is the undoer's own. A later undo sees through that by leaving out both the undo and the
// commits that it undid, regardless of their authors.

// undone returns the commits that are undone by one that is neither undone nor void.
func (h *history) undone() map[int]bool {
	undone := make(map[int]bool)
	for _, u := range slices.Backward(slices.Sorted(maps.Keys(h.undos))) {
		if undone[u] {
			continue
		}
		if u < h.graph.Len() && h.isVoid(h.graph.Heads(), u) {
			continue
		}
		for _, t := range h.undos[u] {
			undone[t] = true
		}
	}
	return undone
}

// undoneWith returns the result of undone after a new commit that undoes the targets.
func (h *history) undoneWith(targets []int) map[int]bool {
	next := *h
	next.undos = maps.Clone(h.undos)
	next.undos[h.graph.Len()] = targets
	return next.undone()
}

// skipping returns the history in which these commits have no effect.
func (h *history) skipping(commits []int) *history {
	other := *h
	other.skipped = slices.Compact(slices.Sorted(slices.Values(commits)))
	return &other
}

// without returns the history in which the targets are undone, for counters, registers, sets and maps. Every undo since
// commit first is left out with the commits that it undid, and so on back. An undo of a commit before the base stays,
// since that commit cannot be left out.
func (h *history) without(first int, targets []int) *history {
	undone := h.undoneWith(targets)
	var skipped []int
	for n := h.graph.Len() - 1; n >= first; n-- {
		if len(h.undos[n]) == 0 && !undone[n] {
			continue
		}
		skipped = append(skipped, n)
		for _, t := range h.undos[n] {
			if undone[t] || slices.Contains(targets, n) {
				first = min(first, t)
			}
		}
	}
	return h.skipping(skipped)
}

// transition is an undo as texts and lists see it: two histories that differ in the undone commits alone. Both leave
// out the later undos and the commits that those undid. Earlier undos stay, because the undone commits may have edited
// the copies that they inserted.
type transition struct {
	from, to *history
	first    int // the oldest commit that either leaves out

	isCopied map[int]bool // by number, the only deleted elements to consider; nil for all
}

// transition returns the transition that undoes the targets.
func (d *Doc) transition(targets []int) *transition {
	h := d.history
	undone := h.undoneWith(targets)
	later := h.undoneAfter(targets[0], undone, targets)
	from, to := later, slices.Concat(later, targets)
	outdates := func(n int) bool { return n < targets[0] || d.isUpkeep(n) }
	if len(h.undos[targets[0]]) > 0 && slices.ContainsFunc(later, outdates) {
		// The undo or redo has reckoned with a commit that was undone since, or was corrected, so its edits are
		// outdated. The user's edit behind it is turned on or off instead.
		edit, wasUndone := h.editBehind(targets[0])
		if wasUndone {
			to = h.undoneAfter(edit[0], undone, nil)
			from = slices.Concat(to, edit)
		} else {
			from = h.undoneAfter(edit[0], undone, edit)
			to = slices.Concat(from, edit)
		}
	}
	t := &transition{from: h.skipping(from), to: h.skipping(to)}
	t.first = slices.Min(slices.Concat(from, to))
	return t
}

// editBehind follows an undo through any redos to the commits of the user's edit, which it returns in ascending order. It
// reports whether the undo has turned them off.
func (h *history) editBehind(undo int) (edit []int, isUndone bool) {
	edit = []int{undo}
	for len(h.undos[edit[0]]) > 0 {
		var earlier []int
		for _, n := range edit {
			earlier = append(earlier, h.undos[n]...)
		}
		slices.Sort(earlier)
		edit = slices.Compact(earlier)
		isUndone = !isUndone
	}
	return edit, isUndone
}

// undoneAfter returns the undos that commit c had not seen, but for some, and the commits that they undid.
func (h *history) undoneAfter(c int, undone map[int]bool, except []int) []int {
	var list []int
	for _, n := range h.unseenCommits(h.graph.Heads(), []int{c}) {
		if len(h.undos[n]) == 0 || slices.Contains(except, n) {
			continue
		}
		list = append(list, n)
		for _, t := range h.undos[n] {
			if undone[t] && !slices.Contains(except, t) {
				list = append(list, t)
			}
		}
	}
	return list
}
