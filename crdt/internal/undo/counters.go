package undo

import (
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An undo adds a difference to a counter. That commutes with concurrent additions, but not with a removal or another undo:
// two members can restore one sum twice, or each leave it to the other. Corrections add up too, so one member makes them,
// and is corrected in turn if another did so as well.

func isCounter(n state.Name) bool { return n.Kind == commit.Counter || n.Kind == commit.GrowCounter }

// touchCounters touches the counters of the author's undos that the late commits have removed, undone or corrected. It
// leaves a counter to the author of a better concurrent undo.
func (r *reverting) touchCounters(late, undos []int) {
	rivals := slices.DeleteFunc(slices.Concat(undos, late), func(n int) bool { return len(r.doc.History.Undos[n]) == 0 })
	contested := r.removedOrUndone(late)
	for _, undo := range undos {
		if !r.IsOwnUndo(undo) {
			continue
		}
		var mine state.WriteSet
		r.touchBehind(&mine, undo)
		better := sync.OnceValue(func() *state.WriteSet {
			_, better := r.touchedByRivals(undo, rivals)
			return better
		})
		r.touchShared(nil, &mine, contested, func(path []state.Name) bool {
			return isCounter(path[len(path)-1]) && !better().Covers(path)
		})
	}
}

// removedOrUndone returns the objects that some commits have cleared, and those of the undos among them.
func (r *reverting) removedOrUndone(commits []int) *state.WriteSet {
	t := new(state.WriteSet)
	for _, n := range commits {
		if len(r.doc.History.Undos[n]) > 0 {
			r.touchBehind(t, n)
			continue
		}
		for path, op := range r.Edits(n) {
			if op.Code == commit.OpClear {
				*t.Reach(path) = state.WriteSet{Edited: true, Cleared: true}
			}
		}
	}
	return t
}

// oldestUndoForCounters returns the commit from which on a history must leave out all undos to get the touched counters
// right, or else the length of the history. A correction makes up for older undos, so it cannot be left out without them.
// Nor can a removal, which may have made a correction needless.
func (r *reverting) oldestUndoForCounters(skipped []int) int {
	h := r.doc.History
	hasCrossed := func(n int) bool {
		_, isCritical := h.Graph.Critical(n)
		return len(h.Undos[n]) > 0 && !isCritical
	}
	isCorrected := func(n int) bool { return hasCrossed(n) || r.doc.IsUpkeep(n) }

	oldest := h.Graph.Len()
	isEdited, isCleared := countersIn(r.Touched)
	if !isCleared && !(isEdited && slices.ContainsFunc(skipped, isCorrected)) {
		return oldest
	}
	for n := range h.Undos {
		if hasCrossed(n) {
			oldest = min(oldest, n)
		}
	}
	return oldest
}

// countersIn reports whether a counter is touched, and whether one may be cleared.
func countersIn(t *state.WriteSet) (isEdited, isCleared bool) {
	for n, below := range t.Below {
		if isCounter(n) || n.Kind == commit.Map {
			edited, cleared := countersIn(below)
			isEdited = isEdited || edited || isCounter(n)
			isCleared = isCleared || cleared || below.Cleared
		}
	}
	return isEdited, isCleared
}
