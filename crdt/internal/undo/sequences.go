package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An undo changes a text or list in place, by one operation that takes the targets' effect away. It merges with all
// concurrent edits, and needs no correction. Only where the targets are out of its reach does an undo write copies.

// isInPlace reports whether the elements of a text or list need no copies, and its marks no moves.
func (r *reverting) isInPlace(o *state.Object) bool {
	inPlace, ok := r.inPlace[o]
	if ok {
		return inPlace
	}

	// The copies that another undo has made are unknown to a revert, which would leave them or show their originals too.
	seq := o.Sequence()
	isCopying := func(n int) bool {
		return len(r.doc.History.Undos[n]) > 0 && seq.Edited(n) && !seq.Reverts(n) && !r.isTarget(n)
	}
	t := r.Touched.Find(o)
	isRebuilt := t != nil && t.Hidden
	inPlace = !r.crossesHorizon && !isRebuilt && !slices.ContainsFunc(r.leftOut, isCopying)
	r.inPlace[o] = inPlace
	return inPlace
}

// isTarget reports whether the undo takes back commit n. A correction takes back none.
func (r *reverting) isTarget(n int) bool { return r.transition != nil && slices.Contains(r.targets, n) }

// align returns the differences between a text or list and its state after the undo.
func (r *reverting) align(o *state.Object) []sequence.Part {
	if !r.isInPlace(o) {
		return r.alignCopies(o)
	}
	if !slices.ContainsFunc(r.targets, o.Sequence().Edited) {
		return []sequence.Part{{N: o.Sequence().Len(), Is: true, Was: true}}
	}
	return o.Sequence().Parts(&r.doc.History.Graph, r.doc.Rules, r.skipping(r.targets), r.Version, r.targets[0])
}

// revertInPlace adds the revert of a text or list, if that needs no copies, and reports whether it needs none.
func (r *reverting) revertInPlace(tx *edit.Tx, p *edit.Path, o *state.Object) bool {
	if o.Content.Spent() {
		return true
	}
	if !r.isInPlace(o) {
		return false
	}
	if slices.ContainsFunc(r.targets, func(n int) bool { return r.isTarget(n) && o.Sequence().Edited(n) }) {
		r.Fail(r.Check(o))
		tx.Add(p, commit.Op{Code: commit.OpRevert})
	}
	return true
}

// remove reverts an object that the undo leaves without content. Its texts and lists are reverted too, even if they are
// empty already: or another undo could show elements of the targets again.
func (r *reverting) remove(tx *edit.Tx, p *edit.Path, t *state.WriteSet, now *state.Object) {
	isReverted := r.revertBelow(tx, p, t, now)
	if now.IsThere() && (!isReverted || len(now.Made) > 0) {
		tx.Clear(p)
	}
}

// revertBelow calls revertInPlace for an object, which may be nil, or for the touched ones in it.
func (r *reverting) revertBelow(tx *edit.Tx, p *edit.Path, t *state.WriteSet, o *state.Object) (isReverted bool) {
	switch {
	case o == nil:
	case o.Name.Ordered():
		return r.revertInPlace(tx, p, o)
	case o.Name.Kind == commit.Map:
		for _, n := range t.Names(o, nil) {
			if n.Ordered() || n.Kind == commit.Map {
				r.revertBelow(tx, tx.Path(p, n), t.At(n), o.Child(n))
			}
		}
	}
	return false
}
