package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// undoClockShift makes a clock from a commit's generation. It leaves room for a million moves between two generations.
const undoClockShift = 20

// moveBack undoes an item's change of parent, and reports whether the register needs no other edit.
//
// The old move has an old clock, so in a cycle it would cancel a later move of another item. It is written as the latest
// move instead, and so is the one that has no effect.
func (r *reverting) moveBack(tx *edit.Tx, p *edit.Path, now *state.Object, value []byte) bool {
	if p.Name != state.PlaceName() || !now.Parent.IsItem() {
		return false
	}
	h := r.doc.History
	is, placed := now.Move(h)
	was, ok := docitem.ParseMove(commit.Value(value))
	switch {
	case !placed || !ok:
		return false
	case is.To.Parent == was.To.Parent:
		return slices.Equal(is.To.Digits, was.To.Digits)
	case r.transition == nil || r.wasSkipped(now.Parent, was.To.Parent): // a correction is not ours
		return false
	}
	clock := max(is.Clock, uint64(h.Gens[h.MainParent(r.Version)])<<undoClockShift) + 1
	tx.Put(p, commit.OpSet, docitem.Move{Clock: clock, To: was.To, From: &is.To}.Encode())
	return true
}

// wasSkipped reports whether an item's old move has no effect regardless of later moves: its parent is missing, or it
// forms a cycle with moves that the undone commits had seen. The old move then knows where the item was shown.
func (r *reverting) wasSkipped(item *state.Object, parent string) bool {
	h, items := r.doc.History, item.Parent.Names()
	after := func(id string, key state.Name) *state.Object {
		path := append(items, state.Name{Key: id, Kind: commit.Map}, key)
		if r.Touched.Covers(path) {
			return r.Root.Descend(path)
		}
		return r.doc.State.Root.Descend(path)
	}
	if parent != "" && !after(parent, state.LiveName()).IsThere() {
		return true
	}
	for seen := map[string]bool{"": true}; !seen[parent] && parent != item.Name.Key; {
		at := after(parent, state.PlaceName())
		m, ok := at.Move(h)
		if !ok || !h.Graph.Contains(r.targets[:1], at.WrittenBy(h)) {
			return false
		}
		seen[parent], parent = true, m.To.Parent
	}
	return parent == item.Name.Key
}
