package docvalue

import (
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// Lists and trees store their items alike, so neither is ever converted. A list whose items have parents reads as a
// tree. These methods edit either as the list of its items, depth first, and keep the parents of the other items.

// HasOrder reports whether the value is a list or a tree.
func (n *Node) HasOrder() bool {
	items := n.items()
	return items != nil && items.index.of != Map
}

// isNested reports whether any item has a parent.
func (n *Node) isNested() bool {
	items := n.items()
	return items != nil && items.index.isTree() && n.Count("") < items.index.places.Len()
}

// From yields the IDs of a list or tree from an index on.
func (n *Node) From(index int) iter.Seq[string] {
	if !n.isNested() || index < 0 {
		return n.Children("", index)
	}
	return func(yield func(string) bool) {
		skip := index
		for id := range n.ids() {
			skip--
			if skip < 0 && !yield(id) {
				return
			}
		}
	}
}

// Index returns the index of an item of a list or tree, or -1.
func (n *Node) Index(id string) int {
	_, index, ok := n.Place(id)
	switch {
	case !ok:
		return -1
	case n.isNested():
		return slices.Index(slices.Collect(n.ids()), id)
	}
	return index
}

// PutAt returns a list or tree in which an item has this index. It inserts the item with the value v, or moves it if v is nil.
func (n *Node) PutAt(id string, index int, v *Node, tag Tag) (*Node, error) {
	// Without nesting the index is one among siblings. Move also reports a missing item.
	switch nested := n.isNested(); {
	case !nested && v != nil:
		return n.Insert(id, "", index, v, tag)
	case !nested, v == nil && n.Get(id) == nil:
		return n.Move(id, "", index, tag)
	case n.Index(id) == index && v == nil:
		return n, nil
	}

	// In a tree the index counts all items, depth first. The item goes in front of the one that has this index now.
	others := slices.DeleteFunc(slices.Collect(n.ids()), func(other string) bool { return other == id })
	if index < 0 || index > len(others) {
		return n, fmt.Errorf("%w: index %d is not between 0 and %d", crdt.ErrPosition, index, len(others))
	}
	return n.placeBefore(Item{ID: id, Value: v}, append(others, "")[index], tag)
}

// Childless returns a list or tree in which an item's children are its next siblings.
func (n *Node) Childless(id string, tag Tag) *Node {
	parent, index, ok := n.Place(id)
	if !ok {
		return n
	}
	for i, child := range slices.Collect(n.Children(id, 0)) {
		n, _ = n.Move(child, parent, index+1+i, tag) // the place is valid, and forms no cycle
	}
	return n
}

// placeBefore inserts an item, or moves it without its children, in front of another, or to the end if that is "".
func (n *Node) placeBefore(it Item, next string, tag Tag) (*Node, error) {
	n = n.Childless(it.ID, tag)
	parent, index, ok := n.Place(next)
	if !ok {
		index = n.Count("")
	}
	oldParent, oldIndex, ok := n.Place(it.ID)
	if !ok {
		return n.Insert(it.ID, parent, index, it.Value, tag)
	}
	if oldParent == parent && oldIndex < index {
		index--
	}
	return n.Move(it.ID, parent, index, tag)
}

// arrangeNested is Arrange for a sequence of items that says nothing of their parents.
func (n *Node) arrangeNested(items []Item, tag Tag) (_ *Node, err error) {
	ids, wanted := make([]string, len(items)), make(map[string]bool)
	for i, it := range items {
		ids[i] = it.ID
		wanted[it.ID] = true
		if n.Get(it.ID) != nil {
			n = n.With(it.ID, it.Value)
		}
	}

	// A deleted item must not take its children along, since they may be wanted.
	for id := range n.ids() {
		if !wanted[id] {
			n = n.Childless(id, tag).With(id, nil)
		}
	}

	// Place the new and the moved items from back to front, so that the successor of each is in place already.
	hunks := diff.List(slices.Collect(n.ids()), ids)
	ids = append(ids, "")
	for _, h := range slices.Backward(hunks) {
		for i := h.ReplEnd - 1; i >= h.ReplStart && err == nil; i-- {
			n, err = n.placeBefore(items[i], ids[i+1], tag)
		}
	}
	return n, err
}
