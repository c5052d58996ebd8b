package undo

import (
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
	r := u.newReverting(u.firstRestorer(undos), undos[:1], nil)
	r.touchCrossed(late, undos, u.without(r.First, nil).skipped)
	r.touchErased(late, func(live []state.Name) bool { return u.showsOwnUndo(live) || r.isHollow(live, late, undos) })
	return r.inverse(nil)
}

// firstRestorer returns the commit from which a correction leaves out all undos. That is the first crossed undo, unless one
// has reverted a redo. Its copies then have the marks of the originals, which the copies of the redone undo may lack.
func (u *Undoer) firstRestorer(undos []int) int {
	h := u.doc.History
	first := undos[0]
	for _, undo := range undos {
		if !u.IsOwnUndo(undo) {
			continue
		}
		for _, target := range h.Undos[undo] {
			if redone := h.Undos[target]; len(redone) > 0 && len(h.Undos[redone[0]]) > 0 {
				first = min(first, redone[0])
			}
		}
	}
	return first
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
	copiers := make(map[*state.Object][]int) // includes corrections, whose copies are never replaced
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
			case op.Code == commit.OpInsert && own:
				o := r.doc.State.Root.Descend(path)
				copiers[o] = append(copiers[o], undo)
				if !upkeep {
					copied[o] = nil
				}
			}
		}
	}

	// Copies that can still be replaced are made anew. The others stay, and only the late deletions are repeated in
	// them.
	r.touchCopies(copied, skipped)
	for o := range copiers {
		if _, isReplaced := copied[o]; o != nil && !isReplaced {
			r.repeatDeletions(o, late, slices.Compact(copiers[o]))
		}
	}
}

// repeatDeletions makes the correction delete the copies of the elements that the late commits have deleted. It is for a
// text or list whose copies were edited, and so must stay. copiers are the author's undos that have made them, ascending.
func (r *reverting) repeatDeletions(o *state.Object, late, copiers []int) {
	// A deleted element may be a copy itself. It is an original in the history without the undos that its deleter had
	// not seen.
	firsts := append(r.firstUnseen(late, copiers), r.First)
	slices.Sort(firsts)

	var positions []int
	for _, first := range slices.Compact(firsts) {
		positions = append(positions, r.copiesOfDeleted(o, late, first)...)
	}
	if len(positions) == 0 {
		return
	}

	// All other elements stay.
	slices.Sort(positions)
	var parts []sequence.Part
	next := 0
	for _, pos := range slices.Compact(positions) {
		if pos > next {
			parts = append(parts, sequence.Part{N: pos - next, Is: true, Was: true})
		}
		parts = append(parts, sequence.Part{N: 1, Is: true})
		next = pos + 1
	}
	r.SetParts(o, append(parts, sequence.Part{N: o.Sequence().Len() - next, Is: true, Was: true}))
	r.Touched.Reach(o.Names()).Edited = true
}

// firstUnseen returns, for the late commits, the first of some undos that each had not seen.
func (u *Undoer) firstUnseen(late, undos []int) (firsts []int) {
	h := u.doc.History
	for _, n := range late {
		if parents := h.Graph.Parents(nil, n); len(parents) == 1 && parents[0] >= late[0] {
			continue // it has seen the same ones as its parent
		}
		isUnseen := func(undo int) bool { return !h.Graph.Contains([]int{n}, undo) }
		if i := slices.IndexFunc(undos, isUnseen); i >= 0 {
			firsts = append(firsts, undos[i])
		}
	}
	return firsts
}

// copiesOfDeleted returns the positions of the copies that the undos from commit first on have made of elements which
// the late commits have deleted.
func (r *reverting) copiesOfDeleted(o *state.Object, late []int, first int) (positions []int) {
	h := r.doc.History
	wanted := r.without(first, nil)
	t := &transition{from: r.skipping(slices.Concat(wanted.skipped, late)), to: wanted, isMoved: r.doc.IsUpkeep(first)}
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

	pos := 0
	for _, p := range parts {
		if !p.Is {
			continue
		}
		for k := 0; k < p.N && !p.Was; k++ {
			positions = append(positions, pos+k)
		}
		pos += p.N
	}
	return positions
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
