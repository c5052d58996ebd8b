package sequence

import "github.com/p2pnode/p2pnode/crdt/internal/causal"

// A Tracker follows single elements through the whole log, also after their deletion. Unlike Shift it keeps its replay,
// so each operation is replayed once. It is valid until a commit that it has replayed becomes void or valid.
type Tracker struct{ w *walker }

// Element identifies an element to one Tracker.
type Element int32

// Track returns a Tracker that has replayed nothing yet.
func (s *Sequence) Track(g *causal.Graph, judge Judge) Tracker {
	return Tracker{newWalker(g, &s.log, judge, -1, s.before)}
}

// CatchUp replays the new commits. The log must have all their operations.
func (t Tracker) CatchUp() {
	if end := t.w.graph.Len(); t.w.next < end {
		t.w.follow(end, nil)
	}
}

// Visit makes At and Visited refer to a version under a Judge, until the next CatchUp, and returns the length there. It
// costs as much as the operations between that version and the previous one.
func (t Tracker) Visit(version []int, judge Judge) (length int) {
	own := t.w.judge
	t.w.judge = judge
	t.w.move(version)
	t.w.judge = own
	return t.w.tree.seen
}

// At returns the element at a position of the visited version, which must have it.
func (t Tracker) At(pos int) Element {
	i, offset := t.w.tree.find(pos)
	return Element(int(t.w.items[i].first) + offset)
}

// Present returns the number of present elements before an element, and whether it is one of them.
func (t Tracker) Present(e Element) (pos int, ok bool) {
	i := t.w.itemOf(int32(e))
	pos = t.w.tree.shownBefore(i)
	if it := &t.w.items[i]; it.isShown() {
		return pos + int(e) - int(it.first), true
	}
	return pos, false
}

// Visited is Present for the visited version.
func (t Tracker) Visited(e Element) (pos int, ok bool) {
	i := t.w.itemOf(int32(e))
	kid := i
	for at := t.w.tree.home[i]; at != none; at = t.w.tree.nodes[at].parent {
		n := &t.w.tree.nodes[at]
		seen, _ := n.sums(n.slot(kid))
		pos += int(seen)
		kid = at
	}
	if it := &t.w.items[i]; it.state == present {
		return pos + int(e) - int(it.first), true
	}
	return pos, false
}

// Commit returns the commit that inserted an element, or -1 if it is older than the log.
func (t Tracker) Commit(e Element) int {
	if e < 0 {
		return -1
	}
	return t.w.commit(int32(e))
}

// Number returns the number by which a [Lifetime] knows an element.
func (t Tracker) Number(e Element) int {
	number, _ := t.w.number(int32(e))
	return number
}
