package sequence

import "github.com/p2pnode/p2pnode/crdt/causal"

// Compare tells how the sequence would be if another Judge had judged: it goes through the
// elements in order, and tells of how many it comes to next whether they are in the sequence as
// it is, and whether they would be in the other. The Judges must agree about whatever is before
// commit first. Everything in the log must have been merged.
func (s *Sequence) Compare(g *causal.Graph, judge, other Judge, first int, visit func(n int, is, would bool)) {
	w := s.walkBack(g, judge, other, g.Heads(), first)
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		it := &w.items[i]
		visit(int(it.n), !it.gone, it.state == present)
	}
}

// Part is elements that follow one another in the order.
type Part struct {
	N     int
	Is    bool // they are in the sequence
	Was   bool // they are in the other one
	First int  // the number of the first, if they only were: those of the others follow
}

// Parts tells how the sequence differs from what it is at a version, as another Judge judges it. What
// is in neither is left out. The version must hold all before commit first, and the Judges agree
// about that. Everything in the log must have been merged.
//
// It takes as long as following the commits from first on does, and where elements have gone that
// are older, up to some times as long as following those since they were inserted.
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

// Runs is Parts for one Judge. It takes only as long as following the commits from first on.
func (s *Sequence) Runs(g *causal.Graph, judge Judge, version []int, first int) (runs []Run) {
	if first >= g.Len() {
		return []Run{{s.length, true, true}}
	}
	w := s.walkBack(g, judge, judge, version, first)
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		if it := &w.items[i]; !it.gone || it.state == present {
			runs = append(runs, Run{int(it.n), !it.gone, it.state == present})
		}
	}
	return runs
}

// Contrast is elements that follow one another in the order, as three Judges see them.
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

// contrasts compares what the walker shows with another Judge's view. ok is as that of parts.
func (w *walker) contrasts(from Judge) (list []Contrast, ok bool) {
	to, version := w.judge, w.graph.Heads()
	w.judge = from
	w.move(version) // after this, neither view splits an item
	inFrom := make([]bool, len(w.items))
	for i := range w.items {
		inFrom[i] = w.items[i].state == present
	}
	w.judge = to
	w.move(version)
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		it := &w.items[i]
		c := Contrast{N: int(it.n), Is: !it.gone, From: inFrom[i], To: it.state == present}
		if !c.Is && !c.From && !c.To {
			continue
		}
		if !c.Is {
			c.First, ok = w.number(it)
			if !ok {
				return nil, false
			}
		}
		list = append(list, c)
	}
	return list, true
}

// number returns that of an item's first element. ok is false if the element is older than base, and
// the log is too.
func (w *walker) number(it *item) (n int, ok bool) {
	if it.first >= 0 {
		return int(it.first) + w.origin, true
	}
	return int(it.first) + w.origin + 1, w.log.firstOf(w.base+1) == 0 // there is none with -1
}

// backFactor is how many times as many commits a walker has to follow in addition where one did not
// go back far enough.
const backFactor = 3

// walkBack is a walker that has followed all commits, and shows the version as the other Judge judges it.
func (s *Sequence) walkBack(g *causal.Graph, judge, other Judge, version []int, first int) *walker {
	base, _ := g.Base(first)
	base, length := s.known(g, base)
	w := newWalker(g, &s.log, judge, base, length)
	w.follow(g.Len(), nil)
	w.judge = other
	w.move(version)
	return w
}

// parts are those of Parts. ok is false if elements from before base are gone: their numbers are not
// known, unless nothing was logged before it.
func (w *walker) parts() (parts []Part, ok bool) {
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		it := &w.items[i]
		p := Part{N: int(it.n), Is: !it.gone, Was: it.state == present}
		if !p.Is && !p.Was {
			continue
		}
		if !p.Is {
			p.First, ok = w.number(it)
			if !ok {
				return nil, false
			}
		}
		if k := len(parts) - 1; k >= 0 && parts[k].joins(p) {
			parts[k].N += p.N
		} else {
			parts = append(parts, p)
		}
	}
	return parts, true
}

// joins tells whether o goes on where p ends.
func (p Part) joins(o Part) bool {
	return p.Is == o.Is && p.Was == o.Was && (p.Is || p.First+p.N == o.First)
}

// Made tells which commit inserted an element, and the numbers of all that it inserted: from first to
// end-1. Of those that were there before the log, the commit is -1.
func (s *Sequence) Made(element int) (c, first, end int) {
	if element < s.before {
		return -1, 0, s.before
	}
	c = s.log.commitOfElement(element)
	return c, s.log.elementOf(s.log.firstOf(c)), s.log.elementOf(s.log.firstOf(c + 1))
}
