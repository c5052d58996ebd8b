package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// The items of lists and trees merge as ordinary maps. Only undo, erasure and forks know their layout.

// undoClockShift makes a clock from a commit's generation. It leaves room for a million moves between two generations.
const undoClockShift = 20

func liveName() name  { return name{docitem.LiveKey, commit.Register} }
func placeName() name { return name{docitem.PlaceKey, commit.Register} }

// isThere is live for an object that may be nil.
func (o *object) isThere() bool { return o != nil && o.live() }

// moveIn returns the move in a register, which may be nil.
func (h *history) moveIn(o *object) (docitem.Move, bool) {
	if o == nil {
		return docitem.Move{}, false
	}
	return docitem.ParseMove(o.content.view(h))
}

// isItemOf reports whether an object is an item of a collection with this key. That key may also be the ID of an item,
// whose value is then no item.
func (o *object) isItemOf(key string) bool {
	return o != nil && o.parent != nil && o.parent.name.key == key && o.name.kind == commit.Map && o.name.key != docitem.ValueKey
}

// isItem reports whether an object is an item of a list or tree.
func (o *object) isItem() bool { return o.isItemOf(docitem.ListKey) || o.isItemOf(docitem.TreeKey) }

// isDeleted reports whether an object is the hidden content of a deleted item.
func (h *history) isDeleted(o *object) bool {
	if !o.isItem() || o.child(liveName()).isThere() {
		return false
	}
	_, ok := h.moveIn(o.child(placeName()))
	return ok
}

// EraseDeleted removes the content that deleted items of lists and trees have kept for an undo, so that a later horizon
// drops it. An undo then restores a copy. Without such content it does nothing. Seal as for Undo.
func (d *Doc) EraseDeleted() error {
	if d.open != nil {
		return fmt.Errorf("erase deleted items of %s: %w", d.id, ErrOpen)
	}
	tx := newTx(d)
	d.erase(tx.Keys, d.root)
	return d.upkeep(tx.edits)
}

func (d *Doc) erase(at Keys, m *object) {
	for _, o := range m.content.(*mapping).sorted() {
		if d.history.isDeleted(o) {
			at.tx.clear(at.child(o.name.key, commit.Map))
		} else if o.name.holdsMarks() {
			d.eraseMarks(at, o)
		} else if o.name.kind == commit.Map {
			d.erase(at.Map(o.name.key), o)
		}
	}
}

// touchErased makes an undo restore the whole of some items that these commits have erased. wanted gets the path of an
// item's live key.
func (f *rollback) touchErased(commits []int, wanted func(live []name) bool) {
	for _, n := range commits {
		if !f.doc.isUpkeep(n) {
			continue
		}
		for path, op := range f.edits(n) {
			if op.Code == commit.OpClear && path[len(path)-1].kind == commit.Map && wanted(append(path, liveName())) {
				*f.touched.reach(path), f.first = writeSet{edited: true, cleared: true, made: true, hidden: true}, min(f.first, n)
			}
		}
	}
}

// moveBack undoes an item's change of parent, and reports whether the register needs no other edit.
//
// The old move has an old clock, so in a cycle it would cancel a later move of another item. It is written as the latest
// move instead, and so is the one that has no effect.
func (r *reverting) moveBack(tx *Tx, p *path, now *object, value string) bool {
	if p.name != placeName() || !now.parent.isItem() {
		return false
	}
	h := r.doc.history
	is, placed := h.moveIn(now)
	was, ok := docitem.ParseMove(commit.Value([]byte(value)))
	switch {
	case !placed || !ok:
		return false
	case is.To.Parent == was.To.Parent:
		return slices.Equal(is.To.Digits, was.To.Digits)
	case r.transition == nil || len(r.transition.to.revived) > 0 || r.wasSkipped(now.parent, was.To.Parent): // a correction or a copy is not ours
		return false
	}
	clock := max(is.Clock, uint64(h.gens[h.mainParent(r.version)])<<undoClockShift) + 1
	tx.put(p, commit.OpSet, docitem.Move{Clock: clock, To: was.To, From: &is.To}.Encode())
	return true
}

// wasSkipped reports whether an item's old move has no effect regardless of later moves: its parent is missing, or it
// forms a cycle with moves that the undone commits had seen. The old move then knows where the item was shown.
func (r *reverting) wasSkipped(item *object, parent string) bool {
	h, items := r.doc.history, item.parent.names()
	after := func(id string, key name) *object {
		path := append(items, name{id, commit.Map}, key)
		if r.touched.covers(path) {
			return r.root.descend(path)
		}
		return r.doc.root.descend(path)
	}
	if parent != "" && !after(parent, liveName()).isThere() {
		return true
	}
	for seen := map[string]bool{"": true}; !seen[parent] && parent != item.name.key; {
		at := after(parent, placeName())
		m, ok := h.moveIn(at)
		if !ok || !h.graph.Contains(r.targets[:1], at.content.(*register).sorted(h)[0].commit) {
			return false
		}
		seen[parent], parent = true, m.To.Parent
	}
	return parent == item.name.key
}
