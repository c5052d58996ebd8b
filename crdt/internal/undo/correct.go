package undo

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// An undo merges as ordinary edits, so the old value that it writes can win over a concurrent edit, and the text that it
// copies misses one. The merge rules are fixed. So the undo's author corrects it when such an edit arrives.

// Correct returns the corrections of the author's undos among those that the late commits had not seen, which are
// ascending.
func (u *Undoer) Correct(late, undos []int) ([]edit.Edit, error) {
	if len(undos) == 0 {
		return nil, nil
	}
	r := u.newReverting(undos[0], undos[:1], nil)
	r.touchCrossed(late, undos, u.without(r.First, nil).skipped)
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
func (r *reverting) touchCrossed(late, undos, skipped []int) {
	var theirs state.WriteSet
	for _, n := range late {
		if !r.doc.IsUpkeep(n) { // or two authors could correct each other for ever
			r.touch(&theirs, n)
		}
	}

	// Where the late commits have edited an object of an undo, a register is corrected if the author's undo has written
	// it. A text or list into which that undo has inserted copies is collected in copied.
	copied := make(map[*state.Object][]int)
	for _, undo := range undos {
		own, upkeep := r.IsOwnUndo(undo), r.doc.IsUpkeep(undo)
		for path, op := range r.Edits(undo) {
			if own && op.Code == commit.OpInsert {
				r.touchMarksOf(path, &theirs)
			}
			switch {
			case !theirs.Covers(path):
			case r.showsOwnUndo(path), own && upkeep && path[len(path)-1].Kind == commit.Register: // a correction may have cleared it
				r.Touched.Reach(path).Edited = true
			case op.Code == commit.OpInsert && own && !upkeep:
				copied[r.doc.State.Root.Descend(path)] = nil
			}
		}
	}

	// Copies that can still be replaced are made anew. The others stay, and only the late deletions are repeated in
	// them.
	edited := slices.Collect(maps.Keys(copied))
	r.touchCopies(copied, skipped)
	for _, o := range edited {
		if _, isReplaced := copied[o]; o != nil && !isReplaced {
			r.repeatDeletions(o, late, skipped)
		}
	}
}

// repeatDeletions makes the correction delete the copies of the elements that the late commits have deleted. It is for a
// text or list whose copies were edited, and so must stay.
func (r *reverting) repeatDeletions(o *state.Object, late, skipped []int) {
	h := r.doc.History
	t := &transition{from: r.skipping(slices.Concat(skipped, late)), to: r.skipping(skipped)}
	t.first = t.from.skipped[0]

	// Only the elements that the undone commits had deleted have copies.
	t.isCopied = make(map[int]bool)
	for _, c := range o.Sequence().Contrasts(&h.Graph, r.doc.Rules, r.skipping(late), t.from, t.first) {
		for k := 0; k < c.N && !c.Is && !c.From; k++ {
			t.isCopied[c.First+k] = true
		}
	}

	arrival := r.newReverting(0, nil, t)
	parts := arrival.align(o)
	r.Fail(arrival.Err)

	parts = slices.DeleteFunc(parts, func(p sequence.Part) bool { return !p.Is })
	if !slices.ContainsFunc(parts, func(p sequence.Part) bool { return !p.Was }) {
		return
	}
	r.SetParts(o, parts)
	r.Touched.Reach(o.Names()).Edited = true
}

// touchCopies touches those of some texts and lists whose copies can be replaced: only the author has made any, and no
// edit or format that stays has seen them. The map collects the undos that have made them.
func (r *reverting) touchCopies(copied map[*state.Object][]int, skipped []int) {
	h := r.doc.History
	delete(copied, nil)
	for n := skipped[0]; n < h.Graph.Len() && len(copied) > 0; n++ {
		isSkipped := history.Has(skipped, n)
		for path, op := range r.Edits(n) {
			o := r.doc.State.Root.Descend(state.FormattedText(path))
			copiers, ok := copied[o]
			switch copies := len(h.Undos[n]) > 0 && op.Code == commit.OpInsert; {
			case !ok:
			case copies && r.IsOwnUndo(n):
				copied[o] = append(copiers, n)
			case copies, !isSkipped && len(copiers) > 0 && h.Graph.Contains([]int{n}, copiers[0]):
				delete(copied, o)
			}
		}
	}
	for o := range copied {
		r.Touched.Reach(o.Names()).Edited = true
	}
}
