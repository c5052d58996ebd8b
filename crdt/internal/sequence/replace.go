package sequence

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// A replacement gives an element's place to a new element. A deletion and an insertion cannot do that: two concurrent
// pairs would leave two elements, and a concurrent insertion could land on the wrong side.
//
// A place that has had several elements is a slot. It shows the best of those that are in effect and not deleted. A
// deletion deletes the ones that its author's version has, so a concurrent replacement outlasts it.

// Replace logs that commit c replaces up to n elements from pos on. It is like Insert in all other respects.
func (s *Sequence) Replace(g *causal.Graph, c, pos, n int) (first int, ok bool) {
	return s.addElements(g, c, replace, pos, n)
}

// slot belongs to an item of one element, whose state and count are derived from it.
type slot struct {
	item      int32
	occupants []*occupant // the best last; the first is the item's own element
	seen      int         // how many are present in the walker's version
}

// occupant is one element of a slot. state and gone are those of an item.
type occupant struct {
	slot                 *slot
	element, state, gone int32
}

// best returns the occupant that the slot shows on one side, or nil.
func (s *slot) best(in side) *occupant {
	for _, o := range slices.Backward(s.occupants) {
		if (in == inVersion && o.state == present) || (in == inPresent && o.gone == 0) {
			return o
		}
	}
	return nil
}

// slotOf returns the slot of an item, or nil if none of its elements was replaced.
func (w *walker) slotOf(i int32) *slot {
	if o := w.occupants[w.items[i].first]; o != nil {
		return o.slot
	}
	return nil
}

// replace applies a piece of replacements. A void one is recorded but not shown.
func (w *walker) replace(p piece, void bool, sink Sink) {
	for k := range int(p.n) {
		s := w.slotAt(p.pos + k)
		o := &occupant{slot: s, element: int32(p.element + k - w.origin), gone: 1}
		rank, _ := slices.BinarySearchFunc(s.occupants[1:], o, w.compareRanks)
		s.occupants = slices.Insert(s.occupants, 1+rank, o)
		w.occupants[o.element] = o
		w.owners.set(o.element, 1, s.item)

		w.changeOccupant(o, present)
		if !void {
			w.concealOccupant(o, -1, sink)
		}
	}
}

// slotAt returns the slot at a position of the walker's version, and makes one if the element has none.
func (w *walker) slotAt(pos int) *slot {
	i, offset := w.tree.find(pos)
	if s := w.slotOf(i); s != nil {
		return s
	}

	e := w.items[i].first + int32(offset)
	s := &slot{item: w.isolate(i, e, e+1), seen: 1}
	s.occupants = []*occupant{{slot: s, element: e, state: present, gone: w.items[s.item].gone}}
	if w.occupants == nil {
		w.occupants = make(map[int32]*occupant)
	}
	w.occupants[e] = s.occupants[0]
	return s
}

// compareRanks orders replacements by their commits, and those of one commit as they were made.
func (w *walker) compareRanks(a, b *occupant) int {
	switch x, y := w.commit(a.element), w.commit(b.element); {
	case x == y:
		return cmp.Compare(a.element, b.element)
	case w.judge.Beats(x, y):
		return 1
	}
	return -1
}

// deleteSlot applies one operation of a deletion run to a slot.
func (w *walker) deleteSlot(s *slot, run int, at int64, void bool, sink Sink) {
	shown := s.best(inPresent)
	for _, o := range s.occupants {
		if o.state != present {
			continue
		}
		w.changeOccupant(o, 1)
		w.addDeletion(run, deletion{at: at, target: o.element, n: 1, kind: Delete})
		if !void {
			o.gone++
		}
	}
	w.refresh(s, shown, sink)
}

// changeOccupant is change for an element of a slot.
func (w *walker) changeOccupant(o *occupant, by int32) {
	s := o.slot
	it := &w.items[s.item]
	if it.state == present {
		w.tree.resize(s.item, -1, 0)
	}

	if o.state == present {
		s.seen--
	}
	o.state += by
	if o.state == present {
		s.seen++
	}

	it.state = s.occupants[0].state
	if s.seen > 0 {
		it.state = present
		w.tree.resize(s.item, 1, 0)
	}
}

// concealOccupant is conceal for an element of a slot. The sink may be nil.
func (w *walker) concealOccupant(o *occupant, by int32, sink Sink) {
	shown := o.slot.best(inPresent)
	o.gone += by
	w.refresh(o.slot, shown, sink)
}

// refresh brings the present sequence up to date with a slot, which has shown an occupant or nil so far.
func (w *walker) refresh(s *slot, shown *occupant, sink Sink) {
	best := s.best(inPresent)
	if best == shown {
		return
	}

	it := &w.items[s.item]
	if shown != nil {
		it.gone = 1
		w.tree.resize(s.item, 0, -1)
	}
	if best != nil {
		it.gone = 0
		w.tree.resize(s.item, 0, 1)
	}
	if sink == nil {
		return
	}

	if shown != nil {
		sink.Delete(w.tree.shownBefore(s.item), 1)
	}
	if best != nil {
		w.showAgain(s.item, best.element, sink)
	}
}
