package docvalue

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/ranked"
)

// An index holds the places of a collection's live items. It is immutable.
//
// Invariant: every item's parents lead to the top level.
type index struct {
	of     Type
	order  ranked.Map[place, struct{}]
	places ranked.Map[itemID, *place]
	// displaced lists the items of a tree that are not where their latest move has put them: see resolve.
	displaced []string
	clock     uint64 // the greatest of all moves
}

type itemID string

func (a itemID) Compare(b itemID) int { return cmp.Compare(a, b) }

// A place is where an item is. The parent of the top level is "".
type place struct {
	parent string
	key    position // a sort key; nil in a map, whose items are sorted by ID
	id     string
}

func (p place) Compare(o place) int {
	if c := cmp.Compare(p.parent, o.parent); c != 0 {
		return c
	}
	return cmp.Or(slices.Compare(p.key, o.key), cmp.Compare(p.id, o.id))
}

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
		for stack := [][2]int{{start, end}}; len(stack) > 0; {
			top := &stack[len(stack)-1]
			if top[0] == top[1] {
				stack = stack[:len(stack)-1]
				continue
			}
			p, _ := x.order.At(top[0])
			if top[0]++; !yield(p.id) {
				return
			}
			if x.of == Tree {
				start, end := x.children(p.id)
				stack = append(stack, [2]int{start, end})
			}
		}
	}
}

// set changes the place of an item in an index that is not shared yet; nil removes it.
func (x *index) set(id string, p *place) (changed bool) {
	old := x.place(id)
	if old == p || old != nil && p != nil && old.Compare(*p) == 0 {
		return false
	}
	if old != nil {
		x.order = x.order.Delete(*old)
	}
	if p == nil {
		x.places = x.places.Delete(itemID(id))
	} else {
		x.order, x.places = x.order.Put(*p, struct{}{}), x.places.Put(itemID(id), p)
	}
	return true
}

// moveOf returns an item's latest move. ok is false unless the item is live.
func (x *index) moveOf(items *Node, id string) (m move, ok bool) {
	item := items.child(name{id, commit.Map})
	if item.child(name{liveKey, commit.Register}) == nil || id == "" && x.of != Map {
		return m, false
	}
	if x.of == Map {
		return move{to: place{id: id}}, true
	}
	data, _ := item.child(name{placeKey, commit.Register}).Scalar().([]byte)
	if m = parseMove(id, data); x.of == List {
		m.to.parent = ""
	}
	return m, true
}

// update returns the index after changes of some items.
func (x *index) update(items *Node, ids ...string) *index {
	next := *x
	var moved []string
	for _, id := range ids {
		var p *place
		if m, ok := x.moveOf(items, id); ok {
			p, next.clock = &m.to, max(next.clock, m.clock)
		}
		if next.set(id, p) {
			moved = append(moved, id)
		}
	}
	if x.of == Tree && (len(x.displaced) > 0 || !next.rooted(moved)) {
		next.resolve(items)
	}
	return &next
}

// rooted reports whether the invariant still holds after these items have moved or gone.
func (x *index) rooted(moved []string) bool {
	walk := map[string]int{"": -1} // the walk that has reached an item first
	for i, id := range moved {
		if x.place(id) == nil {
			if start, end := x.children(id); start < end {
				return false
			}
			continue
		}
		for {
			if first, seen := walk[id]; seen && first == i {
				return false
			} else if seen {
				break
			}
			p := x.place(id)
			if p == nil {
				return false
			}
			walk[id], id = i, p.parent
		}
	}
	return true
}

// resolve restores the invariant of a tree. An item whose parent is deleted falls back to its previous place, as does
// the latest move of each cycle. If that is no better, it falls back to the top level.
func (x *index) resolve(items *Node) {
	moves, places := make(map[string]move), make(map[string]place)
	for id := range x.places.From(0) {
		moves[string(id)], _ = x.moveOf(items, string(id))
		places[string(id)] = moves[string(id)].to
	}
	ids := slices.Sorted(maps.Keys(moves))
	for _, id := range misplaced(ids, places, moves) {
		places[id] = moves[id].from
	}
	for _, id := range misplaced(ids, places, moves) {
		places[id] = place{key: places[id].key, id: id}
	}
	x.displaced = nil
	for _, id := range ids {
		p := places[id]
		if x.set(id, &p); p.Compare(moves[id].to) != 0 {
			x.displaced = append(x.displaced, id)
		}
	}
}

// misplaced returns the items whose parent is missing, and the latest move of each cycle.
func misplaced(ids []string, places map[string]place, moves map[string]move) (list []string) {
	walk := map[string]int{"": -1}
	for i, id := range ids {
		for {
			if first, seen := walk[id]; seen {
				if first == i {
					list = append(list, latestInCycle(id, places, moves))
				}
				break
			}
			walk[id] = i
			parent := places[id].parent
			if _, ok := places[parent]; !ok && parent != "" {
				list = append(list, id)
				break
			}
			id = parent
		}
	}
	return list
}

func latestInCycle(start string, places map[string]place, moves map[string]move) string {
	latest := start
	for id := places[start].parent; id != start; id = places[id].parent {
		if cmp.Or(cmp.Compare(moves[id].clock, moves[latest].clock), cmp.Compare(id, latest)) > 0 {
			latest = id
		}
	}
	return latest
}
