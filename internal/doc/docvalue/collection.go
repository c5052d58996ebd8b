package docvalue

import (
	"crypto/rand"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A collection is a map whose key "$map", "$list" or "$tree" holds one map per item, by ID. An item has these keys.
const (
	liveKey  = docitem.LiveKey
	placeKey = docitem.PlaceKey
	valueKey = docitem.ValueKey
)

// collectionType returns the type of the collection that keeps its items under a key, or Absent.
func collectionType(key string) Type {
	if t, ok := strings.CutPrefix(key, "$"); ok && (Type(t) == Map || Type(t) == List || Type(t) == Tree) {
		return Type(t)
	}
	return Absent
}

// items returns the map of a collection's items, or nil for any other type.
func (n *Node) items() *Node {
	if n != nil && n.union != nil {
		return n.union
	}
	for _, key := range [...]string{"$list", "$map", "$tree"} {
		if items := n.child(name{key, commit.Map}); items != nil && items.index != nil { // else the key is an ID
			return items
		}
	}
	return nil
}

// idSize is the length of a new ID. With 80 bits, a collision in one collection is not a concern.
const idSize = 16

// NewID returns a random ID for an item.
func NewID() string { return strings.ToLower(rand.Text()[:idSize]) }

// item returns a live item, or else a new one.
func (n *Node) item(id string) *Node {
	if items := n.items(); items.index.place(id) != nil {
		return items.child(name{id, commit.Map})
	}
	return New(Object).put(liveKey, NewScalar(true))
}

// withItem returns the collection with an item replaced.
func (n *Node) withItem(id string, item *Node) *Node {
	return n.withItems(n.items().put(id, item), id)
}

// withItems returns the collection with a new map of items, in which these have changed.
func (n *Node) withItems(items *Node, changed ...string) *Node {
	if n.union != nil {
		return n.withUnited(items, changed)
	}
	x := n.items().index
	items.index = x.update(n.items(), items, changed...)
	return n.put("$"+string(x.of), items)
}

// settled returns a tree in which some skipped moves are overwritten with the places that readers see, so that the next
// edit does not bring them into effect. A move that forms a cycle would take effect when the cycle ends. A skipped move
// of the item id, which may be "", or of its ancestors could form a cycle with a move below that item. Other orphans
// keep their moves, and so still return to their parent if its deletion is undone.
func (n *Node) settled(id string) *Node {
	items := n.items()
	x := items.index
	skipped := slices.Clip(x.cyclic)
	for ; id != ""; id = x.place(id).parent {
		if x.moveOf(items, id).To.Parent != x.place(id).parent {
			skipped = append(skipped, id)
		}
	}
	if len(skipped) == 0 {
		return n
	}

	for _, id := range skipped {
		m := docitem.Move{Clock: x.clock + 1, To: *x.place(id).stored()}
		items = items.put(id, n.item(id).put(placeKey, NewScalar(m.Encode())))
	}
	return n.withItems(items, skipped...)
}

// delete returns the collection without a live item and its descendants.
func (n *Node) delete(id string) *Node {
	n = n.settled("")
	items, gone := n.items(), []string{id}
	if items.index.isTree() {
		gone = slices.AppendSeq(gone, items.index.below(id))
	}
	for _, id := range gone {
		items = items.put(id, nil)
	}
	return n.withItems(items, gone...)
}

// Place returns an item's parent, which is "" at the top level, and its index among its siblings.
func (n *Node) Place(id string) (parent string, index int, ok bool) {
	items := n.items()
	if items == nil {
		return "", 0, false
	}
	p := items.index.place(id)
	if p == nil {
		return "", 0, false
	}
	return p.parent, items.index.rank(*p), true
}

// Count returns the number of a parent's children.
func (n *Node) Count(parent string) int {
	items := n.items()
	if items == nil {
		return 0
	}
	start, end := items.index.children(parent)
	return end - start
}

// Children yields the IDs of a parent's children from an index on.
func (n *Node) Children(parent string, from int) iter.Seq[string] {
	return func(yield func(string) bool) {
		items := n.items()
		if items == nil || from < 0 || from >= n.Count(parent) {
			return
		}
		start, _ := items.index.children(parent)
		for p := range items.index.order.From(start + from) {
			if p.parent != parent || !yield(p.id) {
				return
			}
		}
	}
}

// Insert returns a list or tree with a new item, which has this index among its parent's children. A parent makes a
// list a tree.
func (n *Node) Insert(id, parent string, index int, v *Node, tag Tag) (*Node, error) {
	if id == "" || n.Get(id) != nil {
		return n, fmt.Errorf("%w: the ID %q is empty or taken", ErrValue, id)
	}
	if v == nil {
		v = New(Scalar)
	}
	return n.place(id, parent, index, v, tag)
}

// Move returns a list or tree in which an item has this index among its parent's children.
func (n *Node) Move(id, parent string, index int, tag Tag) (*Node, error) {
	oldParent, oldIndex, ok := n.Place(id)
	if !ok {
		return n, fmt.Errorf("item %q: %w", id, ErrNotFound)
	}
	if oldParent == parent && oldIndex == index {
		return n, nil
	}

	// The new parent must not be the item itself, or one of its descendants. A map's key "" would be its own parent.
	x := n.items().index
	for p := x.place(parent); p != nil && p.id != ""; p = x.place(p.parent) {
		if p.id == id {
			return n, fmt.Errorf("item %q: %w", id, ErrCycle)
		}
	}

	return n.place(id, parent, index, nil, tag)
}

// place inserts or moves an item, so that it has this index among its parent's children. It writes the item's move,
// and its value unless that is nil.
func (n *Node) place(id, parent string, index int, v *Node, tag Tag) (*Node, error) {
	if !n.HasOrder() {
		return n, fmt.Errorf("list or tree %w: the value has type %s", ErrNotFound, n.Type())
	}
	if parent != "" && n.Get(parent) == nil {
		return n, fmt.Errorf("parent %q: %w", parent, ErrNotFound)
	}

	// An item that has a place already is moved. A change of parent must not form a cycle with the skipped moves of the
	// new ancestors, so those are settled first.
	from := n.items().index.place(id)
	run := tag.insertions()
	newParent := ""
	if from != nil {
		run = tag.moves()
		if from.parent != parent {
			newParent = parent
		}
	}
	settled := n.settled(newParent)

	// Find the two neighbours. The index counts the siblings without the item itself, which a copy therefore omits.
	others := *settled.items().index
	others.set(id, nil)
	start, end := others.children(parent)
	if index < 0 || index > end-start {
		return n, fmt.Errorf("%w: index %d is not between 0 and %d", crdt.ErrPosition, index, end-start)
	}
	var before, after place
	if index > 0 {
		before, _ = others.order.At(start + index - 1)
	}
	if start+index < end {
		after, _ = others.order.At(start + index)
	}

	// In a tree a move also records a clock and the previous place, with which resolve.go breaks cycles and rehomes
	// orphans.
	var m docitem.Move
	if from != nil && (others.isTree() || parent != "") {
		// A move among siblings keeps the previous parent, to which the item returns if this one is deleted.
		m = *others.moveOf(settled.items(), id)
		if from.parent != parent || m.To.Parent != parent {
			m.Clock, m.From = others.clock+1, from.stored()
		}
	}
	m.To = docitem.Place{Parent: parent, Digits: between(before.key, after.key, run)}

	item := settled.item(id).put(placeKey, NewScalar(m.Encode()))
	if v != nil {
		item = item.put(valueKey, v)
	}
	return settled.withItem(id, item), nil
}

// Item is an item of a list or tree.
type Item struct {
	ID, Parent string
	Value      *Node
}

// Arrange returns a list or tree with exactly these items, in which parents precede their children. It moves as few of
// the present items as it can, so concurrent moves of the others survive.
func (n *Node) Arrange(items []Item, tag Tag) (_ *Node, err error) {
	wanted, children := make(map[string]bool), make(map[string][]string)
	for _, it := range items {
		precedesParent := it.Parent != "" && !wanted[it.Parent]
		if it.ID == "" || wanted[it.ID] || precedesParent {
			return n, fmt.Errorf("%w: the ID %q is empty or repeated, or precedes its parent", ErrValue, it.ID)
		}
		wanted[it.ID] = true
		children[it.Parent] = append(children[it.Parent], it.ID)
	}

	// The items that a diff of each parent's children keeps stay in place. The others are inserted or moved.
	moves := make(map[string]bool)
	for parent, ids := range children {
		for _, h := range diff.List(slices.Collect(n.Children(parent, 0)), ids) {
			for _, id := range ids[h.ReplStart:h.ReplEnd] {
				moves[id] = true
			}
		}
	}

	result := n
	previous := make(map[string]string) // sibling, by parent
	for _, it := range items {
		if !moves[it.ID] {
			result = result.With(it.ID, it.Value)
		} else if result, err = result.placeAfter(it, previous[it.Parent], tag); err != nil {
			return n, err
		}
		previous[it.Parent] = it.ID
	}

	// Deletions come last, because they take descendants along, and a wanted child must have moved away by then.
	for id := range n.All() {
		if !wanted[id] {
			result = result.With(id, nil)
		}
	}
	return result, nil
}

// placeAfter inserts or moves an item behind a sibling, or to the front if that is "".
func (n *Node) placeAfter(it Item, sibling string, tag Tag) (*Node, error) {
	_, index, ok := n.Place(sibling)
	if ok {
		index++
	}

	parent, at, ok := n.Place(it.ID)
	if !ok {
		return n.Insert(it.ID, it.Parent, index, it.Value, tag)
	}
	if parent == it.Parent && at < index {
		// The item leaves a place before the sibling.
		index--
	}
	return n.With(it.ID, it.Value).Move(it.ID, it.Parent, index, tag)
}
