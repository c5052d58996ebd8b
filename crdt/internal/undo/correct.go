package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An undo of anything but texts and lists merges as ordinary edits. So the old value that it writes can win over a
// concurrent edit, and two concurrent undos can each leave a removal standing for the other's sake. The undo's author
// corrects that when such a commit arrives.

// Correct returns the corrections of the author's undos among those that the late commits had not seen, which are
// ascending.
func (u *Undoer) Correct(late, undos []int) ([]edit.Edit, error) {
	if len(undos) == 0 {
		return nil, nil
	}
	r := u.newReverting(undos[0], undos[:1], nil)
	r.touchCrossed(late, undos)
	r.touchUncopied(late, undos)
	r.touchCounters(late, undos)
	r.touchErased(late, func(live []state.Name) bool { return u.showsOwnUndo(live) || r.isHollow(live, late, undos) })
	return r.inverse(nil)
}

// isHollow reports whether a late undo shows an erased item without its content. Its author had seen the erasure, and
// so corrects nothing. That falls to the author of the last crossed undo of the item. Edits of the blank item, such as a
// move, do not change that.
func (r *reverting) isHollow(live []state.Name, late, undos []int) bool {
	h, o := r.doc.History, r.doc.State.Root.Descend(live)
	if !o.IsThere() {
		return false
	}
	writes := func(n int, path []state.Name) bool {
		var t state.WriteSet
		for at := range r.Edits(n) {
			t.Reach(at)
		}
		return t.Covers(path)
	}
	shown := []int{o.WrittenBy(h)}
	sawErasure := func(n int) bool {
		return r.doc.IsUpkeep(n) && h.Graph.Contains(shown, n) && writes(n, live[:len(live)-1])
	}
	for _, undo := range slices.Backward(undos) {
		if writes(undo, live) {
			return r.IsOwnUndo(undo) && slices.ContainsFunc(late, sawErasure)
		}
	}
	return false
}

// showsOwnUndo reports whether an undo of the author has written the value of the register at a path.
func (u *Undoer) showsOwnUndo(path []state.Name) bool {
	o := u.doc.State.Root.Descend(path)
	return o.IsThere() && o.Name.Kind == commit.Register && u.IsOwnUndo(o.WrittenBy(u.doc.History))
}

// touchCrossed touches the objects that both the author's undos and the late commits were about.
func (r *reverting) touchCrossed(late, undos []int) {
	var edited, undone, corrected state.WriteSet
	for _, n := range late {
		if r.doc.IsUpkeep(n) {
			r.touch(&corrected, n)
			continue
		}
		r.touch(&edited, n)
		if len(r.doc.History.Undos[n]) > 0 {
			r.touchBehind(&undone, n)
		}
	}

	for _, undo := range undos {
		own, upkeep := r.IsOwnUndo(undo), r.doc.IsUpkeep(undo)
		for path, op := range r.Edits(undo) {
			mayHaveCleared := own && upkeep && path[len(path)-1].Kind == commit.Register
			if edited.Covers(path) && (mayHaveCleared || r.showsOwnUndo(path)) {
				r.Touched.Reach(path).Edited = true
			}
			if own && op.Code == commit.OpRevert {
				r.touchMarksOf(path, &corrected)
			}
		}
		if own {
			var mine state.WriteSet
			r.touchBehind(&mine, undo)
			r.touchShared(nil, &mine, &undone, func(path []state.Name) bool { return isIdempotent(path[len(path)-1].Kind) })

			// Only values that all members compute alike follow a correction, or two could correct each other for ever.
			r.touchShared(nil, &mine, &edited, isSettled)
			r.touchShared(nil, &mine, &corrected, isSettled)
		}
	}
}

// touchUncopied touches the texts and lists in which the author and another member have concurrently undone edits from
// before a horizon. Neither has copied what both had deleted. Two corrections would add up, so the best undo's author makes it.
func (r *reverting) touchUncopied(late, undos []int) {
	h, horizon := r.doc.History, r.doc.Rules.Named()
	isCopying := func(n int) bool {
		return len(h.Undos[n]) > 0 && slices.Min(h.Undos[n]) <= horizon && !r.doc.IsUpkeep(n)
	}
	rivals := slices.DeleteFunc(slices.Concat(undos, late), func(n int) bool { return !isCopying(n) })

	for _, undo := range rivals {
		if !r.IsOwnUndo(undo) {
			continue
		}
		var mine state.WriteSet
		r.touchBehind(&mine, undo)
		beaten, better := r.touchedByRivals(undo, rivals)
		r.touchShared(nil, &mine, beaten, func(path []state.Name) bool {
			isOurs := path[len(path)-1].Ordered() && !better.Covers(path)
			if isOurs {
				r.Touched.Reach(path).Hidden = true
			}
			return isOurs
		})
	}
}

// touchedByRivals returns the objects of those rivals that are concurrent with an undo, by whether it beats them.
func (r *reverting) touchedByRivals(undo int, rivals []int) (beaten, better *state.WriteSet) {
	h := r.doc.History
	beaten, better = new(state.WriteSet), new(state.WriteSet)
	for _, other := range rivals {
		switch {
		case h.Graph.Contains([]int{max(undo, other)}, min(undo, other)):
		case h.Beats(undo, other):
			r.touchBehind(beaten, other)
		default:
			r.touchBehind(better, other)
		}
	}
	return beaten, better
}

// touchBehind adds the objects of an undo, and those of the user's edit that it turns off or on.
func (r *reverting) touchBehind(t *state.WriteSet, undo int) {
	edit, _ := r.editBehind(undo)
	isBase := func(n int) bool { return n == 0 }
	r.Fail(t.Load(r.doc, append(slices.DeleteFunc(edit, isBase), undo)...))
}

// isIdempotent reports whether two members may both restore a value of this kind.
func isIdempotent(k commit.Kind) bool {
	return k == commit.Register || k == commit.MultiRegister || k == commit.Set
}

// isSettled reports whether a path leads to the register that makes an item exist, or to a mark.
func isSettled(path []state.Name) bool {
	last := len(path) - 1
	return last > 0 && (path[last] == state.LiveName() || path[last-1].HoldsMarks())
}

// touchShared touches the wanted objects below a path that both a and b have touched.
func (r *reverting) touchShared(path []state.Name, a, b *state.WriteSet, wanted func([]state.Name) bool) {
	if len(path) > 0 && path[len(path)-1].Kind != commit.Map {
		if a.Edited && b.Edited && wanted(path) {
			r.Touched.Reach(path).Unite(a)
		}
		return
	}
	for _, n := range r.sharedNames(path, a, b) {
		r.touchShared(append(slices.Clip(path), n), a.At(n), b.At(n), wanted)
	}
}

// sharedNames returns the children of a map that both a and b have touched. If both have cleared it, those are the
// children that it has now, or without the undone commits.
func (r *reverting) sharedNames(path []state.Name, a, b *state.WriteSet) []state.Name {
	if a.Cleared && b.Cleared {
		return a.Names(r.withoutUndos(path), r.doc.State.Root.Descend(path))
	}
	if a.Cleared {
		a, b = b, a
	}
	return slices.DeleteFunc(a.Names(nil, nil), func(n state.Name) bool { return b.At(n) == nil })
}

// withoutUndos returns the map at a path in the history that the correction aims at, or nil.
func (r *reverting) withoutUndos(path []state.Name) *state.Object {
	wanted := r.without(r.First, nil)
	other := r.doc.Rollback(r.Version, wanted.skipped[0])
	other.Judge = wanted
	*other.Touched.Reach(path) = state.WriteSet{Edited: true, Cleared: true, Made: true}
	r.Fail(other.Find())
	return other.Root.Descend(path)
}

// touchMarksOf makes a correction look at the marks of a reverted text, if a manager may have erased some meanwhile.
func (r *reverting) touchMarksOf(text []state.Name, erased *state.WriteSet) {
	last := len(text) - 1
	at := append(slices.Clone(text[:last]), state.MarksName(text[last].Key))
	if erased.Covers(at) {
		r.Touched.Reach(at)
	}
}
