package docvalue

import (
	"cmp"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// An index holds the places of a collection's live items. It is immutable.
//
// Invariant: every item's parents lead to the top level.
type index struct {
	of     Type
	nested bool // the collection is a list in which an item has had a parent
	order  ranked.Map[place, struct{}]
	places ranked.Map[itemID, *place]

	// These are the items of a tree that are not where their latest move has put them: see resolver.
	orphans ranked.Map[place, struct{}] // by the missing parent, without keys; some may have moved on
	cyclic  []string

	clock uint64 // the greatest of all moves
}

type itemID string

func (a itemID) Compare(b itemID) int { return cmp.Compare(a, b) }

// A place is where an item is. The parent of the top level is "".
type place struct {
	parent string
	key    position // a sort key; nil in a map, whose items are sorted by ID
	id     string
}

func placeOf(id string, p docitem.Place) *place {
	return &place{p.Parent, position(p.Digits).sortKey(id), id}
}

// stored is the inverse of placeOf.
func (p place) stored() *docitem.Place {
	return &docitem.Place{Parent: p.parent, Digits: p.key[:len(p.key)-1]}
}

func (p place) Compare(o place) int {
	if c := cmp.Compare(p.parent, o.parent); c != 0 {
		return c
	}
	return cmp.Or(slices.Compare(p.key, o.key), cmp.Compare(p.id, o.id))
}

// isTree reports whether the items may have parents.
func (x *index) isTree() bool { return x.of == Tree || x.nested }

func (x *index) place(id string) *place {
	p, _ := x.places.Get(itemID(id))
	return p
}

// children returns the range of a parent's children in the order.
func (x *index) children(parent string) (start, end int) {
	return x.order.Rank(place{parent: parent}), x.order.Rank(place{parent: parent + "\x00"})
}

// rank returns the index of a place among its siblings.
func (x *index) rank(p place) int { return x.order.Rank(p) - x.order.Rank(place{parent: p.parent}) }

// below yields the descendants of a parent, depth first.
func (x *index) below(parent string) iter.Seq[string] {
	return func(yield func(string) bool) {
		start, end := x.children(parent)
		// The stack holds the range of unvisited siblings at each level.
		for stack := [][2]int{{start, end}}; len(stack) > 0; {
			top := &stack[len(stack)-1]
			if top[0] == top[1] {
				stack = stack[:len(stack)-1]
				continue
			}
			p, _ := x.order.At(top[0])
			top[0]++
			if !yield(p.id) {
				return
			}
			if x.isTree() {
				start, end := x.children(p.id)
				stack = append(stack, [2]int{start, end})
			}
		}
	}
}

// set changes the place of an item in an index that is not shared yet; nil removes it.
func (x *index) set(id string, p *place) {
	old := x.place(id)
	if old == p {
		return
	}
	if old != nil && p != nil && old.Compare(*p) == 0 {
		return
	}
	if old != nil {
		x.order = x.order.Delete(*old)
	}
	if p == nil {
		x.places = x.places.Delete(itemID(id))
	} else {
		x.order = x.order.Put(*p, struct{}{})
		x.places = x.places.Put(itemID(id), p)
	}
}

func (x *index) isLive(items *Node, id string) bool {
	return items.register(id, liveKey) != nil && (id != "" || x.of == Map)
}

// register returns a register of an item, given the map of items.
func (n *Node) register(id, key string) *Node {
	return n.child(name{id, commit.Map}).child(name{key, commit.Register})
}

// moveOf returns an item's latest move, or nil unless the item is live.
func (x *index) moveOf(items *Node, id string) *docitem.Move {
	if !x.isLive(items, id) {
		return nil
	}
	m, _ := docitem.ParseMove(items.register(id, placeKey).Scalar())
	return &m
}

// update returns the index of items. x is the index of old, an earlier version of that map which differs only in these
// IDs.
func (x *index) update(old, items *Node, ids ...string) *index {
	next := *x
	var moved []string
	for _, id := range ids {
		// An edit of an item's value alone leaves the order as it is.
		if x.isLive(old, id) == x.isLive(items, id) && old.register(id, placeKey) == items.register(id, placeKey) {
			continue
		}

		m := x.moveOf(items, id)
		if m != nil {
			next.clock = max(next.clock, m.Clock)
			next.nested = next.nested || (x.of == List && m.To.Parent != "")
		}

		// A list or map places each item by itself. In a tree the places depend on each other, so resolve does that.
		switch {
		case next.isTree():
			moved = append(moved, id)
		case m == nil:
			next.set(id, nil)
		case x.of == List:
			next.set(id, placeOf(id, docitem.Place{Digits: m.To.Digits}))
		default:
			next.set(id, &place{id: id})
		}
	}

	if len(moved) > 0 {
		next.resolve(items, moved)
	}
	return &next
}
