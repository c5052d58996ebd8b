package sequence

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// Part is a run of adjacent elements.
type Part struct {
	N     int
	Is    bool // they are in the sequence
	Was   bool // they are in the other one
	First int  // the number of the first, unless Is; the others have the following numbers
}

// Parts compares the sequence with its state at a version under another Judge. Elements that are in neither are left
// out. The version must hold all commits before first, and the Judges must agree about those. The whole log must have
// been merged.
//
// It takes the time of a replay from commit first. If older elements were deleted, it takes up to a few times that of a
// replay from their insertion.
func (s *Sequence) Parts(g *causal.Graph, judge, other Judge, version []int, first int) []Part {
	for {
		w := s.walkBack(g, judge, other, version, first)
		if parts, ok := w.parts(); ok {
			return parts
		}
		first = max(0, first-backFactor*(g.Len()-first))
	}
}

// Run is a Part without the numbers of its elements.
type Run struct {
	N       int
	Is, Was bool
}

// Runs is Parts for one Judge, but compares places: a replaced element is in both versions. It takes only as long as
// following the commits from first on.
func (s *Sequence) Runs(g *causal.Graph, judge Judge, version []int, first int) (runs []Run) {
	if first >= g.Len() {
		return []Run{{s.length, true, true}}
	}
	w := s.walkBack(g, judge, judge, version, first)
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		if it := &w.items[i]; it.isShown() || it.state == present {
			runs = append(runs, Run{int(it.n), it.isShown(), it.state == present})
		}
	}
	return runs
}

// Contrast is a run of adjacent elements, as three Judges see them.
type Contrast struct {
	N        int
	Is       bool // they are in the sequence
	From, To bool // they would be, by each of the other two Judges
	First    int  // the number of the first, if they are not in the sequence
}

// Contrasts is Parts for two other Judges at once, at the present version.
func (s *Sequence) Contrasts(g *causal.Graph, judge, from, to Judge, first int) []Contrast {
	for {
		w := s.walkBack(g, judge, to, g.Heads(), first)
		if list, ok := w.contrasts(from); ok {
			return list
		}
		first = max(0, first-backFactor*(g.Len()-first))
	}
}

// contrasts compares the walker's view with another Judge's. ok has the same meaning as in parts.
func (w *walker) contrasts(from Judge) (list []Contrast, ok bool) {
	to, version := w.judge, w.graph.Heads()
	w.judge = from
	w.move(version) // after this, neither view splits an item
	inFrom := make([]int32, len(w.items))
	for i := range w.items {
		inFrom[i] = w.shownIn(int32(i), inVersion)
	}
	w.judge = to
	w.move(version)
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		// The three views show different elements only of a slot.
		is, from, to := w.shownIn(i, inPresent), inFrom[i], w.shownIn(i, inVersion)
		elements := []int32{is, from, to}
		for k, e := range elements {
			if e == nothing || slices.Index(elements, e) < k {
				continue
			}
			c := Contrast{N: int(w.items[i].n), Is: e == is, From: e == from, To: e == to}
			if !c.Is {
				c.First, ok = w.number(e)
				if !ok {
					return nil, false
				}
			}
			list = append(list, c)
		}
	}
	return list, true
}

// nothing is the number of no element: see newWalker.
const nothing = -1

// shownIn returns the first element that an item shows on one side, or nothing.
func (w *walker) shownIn(i int32, in side) int32 {
	it := &w.items[i]
	if (in == inPresent && !it.isShown()) || (in == inVersion && it.state != present) {
		return nothing
	}
	if s := w.slotOf(i); s != nil {
		return s.best(in).element
	}
	return it.first
}

// number returns the number by which the log knows an element. ok is false if the element is older than base and the log
// has operations before base.
func (w *walker) number(e int32) (n int, ok bool) {
	if e >= 0 {
		return int(e) + w.origin, true
	}
	return int(e) + w.origin + 1, w.log.firstOf(w.base+1) == 0 // there is none with -1
}

// backFactor is the multiple of its commits by which a replay is extended when it did not start early enough.
const backFactor = 3

// walkBack returns a walker that has replayed all commits, and shows the version under the other Judge.
func (s *Sequence) walkBack(g *causal.Graph, judge, other Judge, version []int, first int) *walker {
	w := s.walkerBefore(g, judge, first, g.Len())
	w.follow(g.Len(), nil)
	w.judge = other
	w.move(version)
	return w
}

// parts computes the result of Parts. ok is false if elements from before base were deleted: their numbers are unknown,
// unless the log has nothing before base.
func (w *walker) parts() (parts []Part, ok bool) {
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		n, is, was := int(w.items[i].n), w.shownIn(i, inPresent), w.shownIn(i, inVersion)
		if is != nothing {
			parts = appendPart(parts, Part{N: n, Is: true, Was: was == is})
		}
		if was == nothing || was == is {
			continue
		}

		first, ok := w.number(was)
		if !ok {
			return nil, false
		}
		parts = appendPart(parts, Part{N: n, Was: true, First: first})
	}
	return parts, true
}

func appendPart(parts []Part, p Part) []Part {
	if k := len(parts) - 1; k >= 0 && parts[k].joins(p) {
		parts[k].N += p.N
		return parts
	}
	return append(parts, p)
}

// joins reports whether o continues p.
func (p Part) joins(o Part) bool {
	return p.Is == o.Is && p.Was == o.Was && (p.Is || p.First+p.N == o.First)
}

// Made returns the commit that inserted an element, and the numbers of all elements that this commit inserted: first to
// end-1. For an element that is older than the log, the commit is -1.
func (s *Sequence) Made(element int) (c, first, end int) {
	if element < s.before {
		return -1, 0, s.before
	}
	c = s.log.commitOfElement(element)
	return c, s.log.elementOf(s.log.firstOf(c)), s.log.elementOf(s.log.firstOf(c + 1))
}
