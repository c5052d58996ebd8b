package state

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// The items of lists and trees merge as ordinary maps. Only undo, erasure, migrations and forks need their layout.

// LiveName is the name of the register that makes an item exist.
func LiveName() Name { return Name{docitem.LiveKey, commit.Register} }

// PlaceName is the name of the register with an item's latest move.
func PlaceName() Name { return Name{docitem.PlaceKey, commit.Register} }

// Move returns the move in a register, which may be nil.
func (o *Object) Move(h *history.History) (docitem.Move, bool) {
	if o == nil {
		return docitem.Move{}, false
	}
	return docitem.ParseMove(o.Content.View(h))
}

// isItemOf reports whether an object is an item of a collection with this key. That key may also be the ID of an item,
// whose value is then no item.
func (o *Object) isItemOf(key string) bool {
	return o != nil && o.Parent != nil && o.Parent.Name.Key == key && o.Name.Kind == commit.Map && o.Name.Key != docitem.ValueKey
}

// IsItem reports whether an object is an item of a list or tree.
func (o *Object) IsItem() bool { return o.isItemOf(docitem.ListKey) || o.isItemOf(docitem.TreeKey) }

// IsDeleted reports whether an object is the hidden content of a deleted item.
func (o *Object) IsDeleted(h *history.History) bool {
	if !o.IsItem() || o.Child(LiveName()).IsThere() {
		return false
	}
	_, ok := o.Child(PlaceName()).Move(h)
	return ok
}
