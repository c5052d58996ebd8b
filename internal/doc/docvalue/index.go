package docvalue

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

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

func (a itemID) Compare(b itemID) int { return strings.Compare(string(a), string(b)) }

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
	if c := strings.Compare(p.parent, o.parent); c != 0 {
		return c
	}
	if c := slices.Compare(p.key, o.key); c != 0 {
		return c
	}
	return strings.Compare(p.id, o.id)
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

// setAll is set for many items. It fills an empty index in one pass if the IDs ascend, as they do when a document is loaded.
func (x *index) setAll(ids []string, places []*place) {
	inOnePass := x.places.Len() == 0
	for i := 1; i < len(ids) && inOnePass; i++ {
		inOnePass = ids[i-1] < ids[i]
	}
	if !inOnePass {
		for i, id := range ids {
			x.set(id, places[i])
		}
		return
	}

	places = slices.DeleteFunc(places, func(p *place) bool { return p == nil })
	x.places = ranked.Sorted(len(places), func(i int) (itemID, *place) { return itemID(places[i].id), places[i] })
	sortPlaces(places)
	x.order = ranked.Sorted(len(places), func(i int) (place, struct{}) { return *places[i], struct{}{} })
}

// sortPlaces sorts copies of the first digits, which decide as a rule. Each visit to a place would miss the cache.
func sortPlaces(places []*place) {
	type entry struct {
		digits [3]int64
		*place
	}
	entries := make([]entry, len(places))
	for i, p := range places {
		entries[i] = entry{[3]int64{math.MinInt64, math.MinInt64, math.MinInt64}, p}
		if p.parent == "" {
			copy(entries[i].digits[:], p.key)
		} else {
			entries[i].digits[0] = math.MaxInt64
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		for i := range a.digits {
			if a.digits[i] != b.digits[i] {
				return cmp.Compare(a.digits[i], b.digits[i])
			}
		}
		return a.Compare(*b.place)
	})
	for i, e := range entries {
		places[i] = e.place
	}
}

func (x *index) isLive(items *Node, id string) bool {
	_, live := x.storedMove(id, items.child(name{id, commit.Map}))
	return live
}

// storedMove returns the value of a live item's register for its move.
func (x *index) storedMove(id string, item *Node) (v any, live bool) {
	_, live = item.field(liveKey)
	if !live || (id == "" && x.of != Map) {
		return nil, false
	}
	v, _ = item.field(placeKey)
	return v, true
}

// register returns a register of an item, given the map of items.
func (n *Node) register(id, key string) *Node {
	return n.child(name{id, commit.Map}).child(name{key, commit.Register})
}

// moveOf returns an item's latest move, or nil unless the item is live.
func (x *index) moveOf(items *Node, id string) *docitem.Move {
	v, live := x.storedMove(id, items.child(name{id, commit.Map}))
	if !live {
		return nil
	}
	m, _ := docitem.ParseMove(v)
	return &m
}

// update returns the index of items. x is the index of old, an earlier version of that map which differs only in these
// IDs.
func (x *index) update(old, items *Node, ids ...string) *index {
	changes := make([]ranked.Difference[name, *Node], len(ids))
	for i, id := range ids {
		changes[i].Key = name{id, commit.Map}
		changes[i].New = items.child(changes[i].Key)
	}
	return x.updateBy(old, items, changes)
}

// updateBy is update for a caller that has the new children at hand.
func (x *index) updateBy(old, items *Node, changes []ranked.Difference[name, *Node]) *index {
	next := *x
	var moved []string
	placed, places := make([]string, 0, len(changes)), make([]*place, 0, len(changes))
	for _, c := range changes {
		id := c.Key.key
		if c.Key.kind != commit.Map {
			continue
		}

		// An edit of an item's value alone leaves the order as it is.
		was, wasLive := x.storedMove(id, old.child(c.Key))
		is, live := x.storedMove(id, c.New)
		if live == wasLive && equalScalars(was, is) {
			continue
		}

		m, _ := docitem.ParseMove(is)
		if live {
			next.clock = max(next.clock, m.Clock)
			next.nested = next.nested || (x.of == List && m.To.Parent != "")
		}

		// A list or map places each item by itself. In a tree the places depend on each other, so resolve does that.
		var p *place
		switch {
		case next.isTree():
			moved = append(moved, id)
			continue
		case !live:
		case x.of == List:
			p = placeOf(id, docitem.Place{Digits: m.To.Digits})
		default:
			p = &place{id: id}
		}
		placed, places = append(placed, id), append(places, p)
	}
	next.setAll(placed, places)

	if len(moved) > 0 {
		next.resolve(items, moved)
	}
	return &next
}
