package sequence

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// Lifetime is a run of adjacent elements that the same commits have inserted and deleted.
type Lifetime struct {
	First, N int   // their numbers
	Inserted int   // -1 if the elements are older than the log
	Deleted  []int // void commits too, but no reverted ones; and the commit that has reverted the insertion
	// Absences is nil unless a commit has ever reverted the insertion or a deletion. It lists all periods in which the
	// elements were hidden, as if no commit were void.
	Absences []Absence
}

// Absence is the period from one commit until another, which is -1 if it lasts.
type Absence struct{ From, Until int }

// Lifetimes lists all elements that the sequence has ever had, in order. It replays the whole log.
//
// Of the replacements of an element it lists only the one that shows, as an insertion whose commit has deleted the element.
func (s *Sequence) Lifetimes(g *causal.Graph, judge Judge) (list []Lifetime) {
	w := newWalker(g, &s.log, judge, -1, s.before)
	w.follow(g.Len(), nil)
	w.visitDeleted(func(int32, int) {}) // after this, no visit splits an item
	deleted := make([][]int, len(w.items))
	w.visitDeleted(func(item int32, c int) { deleted[item] = append(deleted[item], c) })
	flips, validFlips := s.log.flips(nil), s.log.flips(w.void)

	add := func(first, n int32, deleted []int) {
		element, _ := w.number(first)
		for end := element + int(n); element < end; {
			c, _, next := s.Made(element)
			l := Lifetime{First: element, N: min(next, end) - element, Inserted: c, Deleted: deleted}
			if l.hasFlipped(flips) {
				l.Absences = l.absences(flips)
			}
			if l.hasFlipped(validFlips) {
				l.Deleted = l.hiders(validFlips)
			}
			list = append(list, l)
			element = next
		}
	}
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		it, shown := w.items[i], w.shownIn(i, inPresent)
		if shown == nothing || shown == it.first {
			add(it.first, it.n, deleted[i])
			continue
		}
		add(it.first, 1, append(deleted[i], w.commit(shown)))
		add(shown, 1, nil)
	}
	return list
}

// Stretch is a Lifetime as the present version sees it. Deleted holds only valid commits, and Inserted is 0 for elements
// that are older than the log.
type Stretch struct {
	Lifetime
	IsVoid bool // its insertion is
	Pos    int  // the number of shown elements before it
}

// Shows reports whether the sequence has the elements.
func (s *Stretch) Shows() bool { return !s.IsVoid && len(s.Deleted) == 0 }

// Width returns the number of its elements that show.
func (s *Stretch) Width() int {
	if s.Shows() {
		return s.N
	}
	return 0
}

// Outline is Lifetimes with the present state of each run.
func (s *Sequence) Outline(g *causal.Graph, judge Judge) (list []Stretch) {
	void := judge.Void(g.Heads())
	isVoid := func(c int) bool {
		_, found := slices.BinarySearch(void, c)
		return found
	}

	pos := 0
	for _, l := range s.Lifetimes(g, judge) {
		stretch := Stretch{Lifetime: l, IsVoid: isVoid(l.Inserted), Pos: pos}
		stretch.Inserted = max(l.Inserted, 0)
		stretch.Deleted = slices.DeleteFunc(slices.Clone(l.Deleted), isVoid)
		list = append(list, stretch)
		pos += stretch.Width()
	}
	return list
}

func (l *Lifetime) hasFlipped(flips map[int][]int) bool {
	return flips[l.Inserted] != nil || slices.ContainsFunc(l.Deleted, func(c int) bool { return flips[c] != nil })
}

// absences returns the Absences, given all deletions.
func (l *Lifetime) absences(flips map[int][]int) (list []Absence) {
	add := func(bounds ...int) {
		for pair := range slices.Chunk(bounds, 2) {
			list = append(list, Absence{pair[0], -1})
			if len(pair) == 2 {
				list[len(list)-1].Until = pair[1]
			}
		}
	}
	add(flips[l.Inserted]...)
	for _, c := range l.Deleted {
		add(append([]int{c}, flips[c]...)...)
	}
	return list
}

// hiders returns Deleted after the reverts, given all deletions.
func (l *Lifetime) hiders(flips map[int][]int) []int {
	list := slices.DeleteFunc(slices.Clone(l.Deleted), func(c int) bool { return len(flips[c])%2 == 1 })
	if own := flips[l.Inserted]; len(own)%2 == 1 {
		list = append(list, own[len(own)-1])
	}
	return list
}

// visitDeleted visits the items that each commit has deleted, but no replacements. It splits an item of which a commit has deleted a part.
func (w *walker) visitDeleted(visit func(item int32, c int)) {
	for _, d := range w.deletions {
		for at, last := d.at, d.at+int64(d.n); at < last; {
			c := w.log.commitOf(at)
			next := min(last, w.log.firstOf(c+1))
			e := d.target + int32(at-d.at)
			if d.kind == backspace {
				e = d.target + int32(last-next)
			}
			for end := e + int32(next-at); e < end; {
				if o := w.occupants[e]; o != nil && o != o.slot.occupants[0] {
					e++
					continue
				}
				i := w.isolate(w.itemOf(e), e, end)
				visit(i, c)
				e = w.items[i].end()
			}
			at = next
		}
	}
}
