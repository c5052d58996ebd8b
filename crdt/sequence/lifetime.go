package sequence

import "github.com/p2pnode/p2pnode/crdt/causal"

// Lifetime is a run of adjacent elements that the same commits have inserted and deleted.
type Lifetime struct {
	First, N int   // their numbers
	Inserted int   // -1 if the elements are older than the log
	Deleted  []int // void commits too
}

// Lifetimes lists all elements that the sequence has ever had, in order. It replays the whole log.
func (s *Sequence) Lifetimes(g *causal.Graph, judge Judge) (list []Lifetime) {
	w := newWalker(g, &s.log, judge, -1, s.before)
	w.follow(g.Len(), nil)
	w.visitDeleted(func(int32, int) {}) // after this, no visit splits an item
	deleted := make([][]int, len(w.items))
	w.visitDeleted(func(item int32, c int) { deleted[item] = append(deleted[item], c) })
	for i := w.tree.first(); i != none; i = w.tree.next(i) {
		element, _ := w.number(&w.items[i])
		for end := element + int(w.items[i].n); element < end; {
			c, _, next := s.Made(element)
			list = append(list, Lifetime{element, min(next, end) - element, c, deleted[i]})
			element = next
		}
	}
	return list
}

// visitDeleted visits the items that each commit has deleted. It splits an item of which a commit has deleted a part.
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
				i := w.isolate(w.itemOf(e), e, end)
				visit(i, c)
				e = w.items[i].end()
			}
			at = next
		}
	}
}
