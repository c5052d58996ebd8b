package docvalue

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A resolver restores the invariant of a tree after some items have changed, in two rounds. In the first, an item whose
// parent is missing falls back to its previous place, as does the latest move of each cycle. In the second, an item
// with either fault falls back to the top level.
//
// It visits only the affected items and their ancestors: a new cycle must pass through an item that has changed.
type resolver struct {
	*index
	items *Node
	ids   []string                 // the affected items
	moves map[string]*docitem.Move // as amended by the rounds so far; nil if the item is not live
	round int
}

// resolve places the changed items of a tree whose index is not shared yet, and the items that depend on them.
func (x *index) resolve(items *Node, changed []string) {
	// Any change may have ended a cycle, so the moves that were skipped for one are tried again.
	r := resolver{index: x, items: items, ids: slices.Concat(changed, x.cyclic), moves: make(map[string]*docitem.Move)}
	for _, id := range changed {
		r.addChildren(id)
	}
	x.cyclic = nil

	// First round: the latest move of each cycle is undone.
	for _, id := range r.breakCycles() {
		r.move(id).To = fallback(*r.move(id))
	}

	// Second round: parent now sends orphans to their previous places. Those places may form new cycles.
	r.round++
	for _, id := range r.breakCycles() {
		r.move(id).To.Parent = ""
	}

	places := make([]*place, len(r.ids))
	for i, id := range r.ids {
		if m := r.move(id); m != nil {
			places[i] = placeOf(id, m.To)
		}
	}
	x.setAll(r.ids, places)
}

// addChildren adds the items that lose their parent if an item is gone, or regain it if the item is back.
func (r *resolver) addChildren(id string) {
	if id == "" {
		return
	}
	children := r.order
	if r.isLive(r.items, id) {
		children = r.orphans
	}
	for p := range children.From(children.Rank(place{parent: id})) {
		if p.parent != id {
			break
		}
		r.ids = append(r.ids, p.id)
		r.orphans = r.orphans.Delete(p)
	}
}

func (r *resolver) move(id string) *docitem.Move {
	m, ok := r.moves[id]
	if !ok {
		m = r.moveOf(r.items, id)
		r.moves[id] = m
	}
	return m
}

// parent returns a live item's parent in this round, or "" if it has none.
func (r *resolver) parent(id string) string {
	m := r.move(id)
	if !r.isOrphan(id, m.To) {
		return m.To.Parent
	}
	if r.round == 0 {
		return ""
	}
	m.To = fallback(*m)
	if r.isOrphan(id, m.To) {
		m.To.Parent = ""
	}
	return m.To.Parent
}

// isOrphan reports whether the parent of a place is missing. The item then waits for its return.
func (r *resolver) isOrphan(id string, p docitem.Place) bool {
	if p.Parent == "" || r.move(p.Parent) != nil {
		return false
	}
	r.orphans = r.orphans.Put(place{parent: p.Parent, id: id}, struct{}{})
	return true
}

// fallback returns a move's previous place, or else the top level with the same position.
func fallback(m docitem.Move) docitem.Place {
	if m.From == nil {
		return docitem.Place{Digits: m.To.Digits}
	}
	return *m.From
}

// breakCycles returns the latest move of each cycle, and adds it to the affected items.
func (r *resolver) breakCycles() (latest []string) {
	// Walk up from each affected item until the top level or a visited item. A walk that meets itself has found a cycle.
	walk := make(map[string]int) // the walk that has reached an item first, from 1
	for i, id := range r.ids {
		for ; r.move(id) != nil && walk[id] == 0; id = r.parent(id) {
			walk[id] = i + 1
		}
		if walk[id] == i+1 {
			latest = append(latest, r.latestInCycle(id))
		}
	}
	r.ids = append(r.ids, latest...)
	r.cyclic = append(r.cyclic, latest...)
	return latest
}

func (r *resolver) latestInCycle(start string) string {
	latest := start
	for id := r.parent(start); id != start; id = r.parent(id) {
		if cmp.Or(cmp.Compare(r.move(id).Clock, r.move(latest).Clock), cmp.Compare(id, latest)) > 0 {
			latest = id
		}
	}
	return latest
}
