package undo

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// An undo is a commit of ordinary edits, so it hides whose work it has brought back: the restored
// value is the undoer's own. A later undo sees through that by leaving out both the undo and the
// commits that it undid, regardless of their authors.

// A supposition is a history that differs from the real one in the effect of some commits. It implements
// sequence.Judge.
type supposition struct {
	rules   rules.Rules
	skipped []int // commits without effect in the end, ascending
}

func (s *supposition) Before(a, b int) bool { return s.rules.Before(a, b) }

func (s *supposition) Beats(a, b int) bool { return s.rules.Beats(a, b) }

func (s *supposition) Voids() bool { return len(s.skipped) > 0 || s.rules.Voids() }

// Void differs from the rules only for the latest version, since the descendants of the skipped commits have seen their
// effects.
func (s *supposition) Void(version []int) []int {
	void := s.rules.Void(version)
	if !slices.Equal(version, s.rules.History().Graph.Heads()) && !slices.Equal(version, s.rules.Tips()) {
		return void
	}
	void = append(void, s.skipped...)
	slices.Sort(void)
	return slices.Compact(void)
}

// skipping returns the history in which these commits have no effect.
func (u *Undoer) skipping(commits []int) *supposition {
	return &supposition{rules: u.doc.Rules, skipped: slices.Compact(slices.Sorted(slices.Values(commits)))}
}

// undoneWith returns the commits that are undone, by one that is neither undone nor void, after a new commit that undoes
// the targets.
func (u *Undoer) undoneWith(targets []int) map[int]bool {
	undos := u.doc.History.Undos
	undone := make(map[int]bool)
	for _, t := range targets {
		undone[t] = true
	}
	for _, n := range slices.Backward(slices.Sorted(maps.Keys(undos))) {
		if undone[n] || u.doc.IsVoid(n) {
			continue
		}
		for _, t := range undos[n] {
			undone[t] = true
		}
	}
	return undone
}

// without returns the history in which the targets are undone, for counters, registers, sets and maps. Every undo since
// commit first is left out with the commits that it undid, and so on back. An undo of a commit before the base stays,
// since that commit cannot be left out.
func (u *Undoer) without(first int, targets []int) *supposition {
	h := u.doc.History
	undone := u.undoneWith(targets)
	var skipped []int
	for n := h.Graph.Len() - 1; n >= first; n-- {
		if len(h.Undos[n]) == 0 && !undone[n] {
			continue
		}
		skipped = append(skipped, n)
		for _, t := range h.Undos[n] {
			if undone[t] || slices.Contains(targets, n) {
				first = min(first, t)
			}
		}
	}
	return u.skipping(skipped)
}

// transition is an undo as texts and lists see it: two histories that differ in the undone commits alone. Both leave
// out the later undos and the commits that those undid. Earlier undos stay, because the undone commits may have edited
// the copies that they inserted.
type transition struct {
	from, to *supposition
	first    int // the oldest commit that either leaves out
}

// transitionFor returns the transition that undoes the targets.
func (u *Undoer) transitionFor(targets []int) *transition {
	h := u.doc.History
	undone := u.undoneWith(targets)
	later := u.undoneAfter(targets[0], undone, targets)
	from, to := later, slices.Concat(later, targets)
	outdates := func(n int) bool { return n < targets[0] || u.doc.IsUpkeep(n) }
	if len(h.Undos[targets[0]]) > 0 && slices.ContainsFunc(later, outdates) {
		// The undo or redo has reckoned with a commit that was undone since, or was corrected, so its edits are
		// outdated. The user's edit behind it is turned on or off instead.
		edit, wasUndone := u.editBehind(targets[0])
		if wasUndone {
			to = u.undoneAfter(edit[0], undone, nil)
			from = slices.Concat(to, edit)
		} else {
			from = u.undoneAfter(edit[0], undone, edit)
			to = slices.Concat(from, edit)
		}
	}
	t := &transition{from: u.skipping(from), to: u.skipping(to)}
	t.first = slices.Min(slices.Concat(from, to))
	return t
}

// editBehind follows an undo through any redos to the commits of the user's edit, which it returns in ascending order. It
// reports whether the undo has turned them off.
func (u *Undoer) editBehind(undo int) (edit []int, isUndone bool) {
	h := u.doc.History
	edit = []int{undo}
	for len(h.Undos[edit[0]]) > 0 {
		var earlier []int
		for _, n := range edit {
			earlier = append(earlier, h.Undos[n]...)
		}
		slices.Sort(earlier)
		edit = slices.Compact(earlier)
		isUndone = !isUndone
	}
	return edit, isUndone
}

// undoneAfter returns the undos that commit c had not seen, but for some, and the commits that they undid.
func (u *Undoer) undoneAfter(c int, undone map[int]bool, except []int) []int {
	h := u.doc.History
	var list []int
	for _, n := range h.UnseenCommits(h.Graph.Heads(), []int{c}) {
		if len(h.Undos[n]) == 0 || slices.Contains(except, n) {
			continue
		}
		list = append(list, n)
		for _, t := range h.Undos[n] {
			if undone[t] && !slices.Contains(except, t) {
				list = append(list, t)
			}
		}
	}
	return list
}
