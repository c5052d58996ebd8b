package sequence

import (
	"math"
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// The origins of an item at either end of the sequence.
const (
	front = math.MinInt32 // before everything
	back  = math.MaxInt32 // after everything
)

// The states of an item in the walker's version. An item that was deleted twice has the state deleted+1.
const (
	absent  = 0
	present = 1
	deleted = 2
)

// item is a run of elements that are adjacent, have consecutive numbers and share one state. The walker numbers
// elements from the first one inserted after base, so older elements have negative numbers.
type item struct {
	first, n    int32
	left, right int32 // the elements between which the first was inserted; left of the others is the one before
	state       int32
	gone        int32 // the deletions that are in effect, and one more if the insertion is not
}

func (it *item) end() int32 { return it.first + it.n }

// isShown reports whether the present sequence has the elements.
func (it *item) isShown() bool { return it.gone == 0 }

// deletion records the elements that a part of a deletion run has deleted, and links to the run's next part.
type deletion struct {
	at     int64 // operations before it in the log
	target int32
	n      int32
	next   int32
	kind   Kind // backspace if the last operation deleted the first element
}

// deletionList holds the first and the last part of one deletion run, or none.
type deletionList struct{ first, last int32 }

// walker is a list CRDT of all operations since base. It shows the sequence at two versions at once: the walker's
// version, in which the next operation was made, and the present one, with all operations replayed so far.
type walker struct {
	graph         *causal.Graph
	log           *log
	judge         Judge
	base          int   // a critical commit, or -1
	at            []int // the version it was moved to
	hidden        []int // commits of that version, after base, that are void in it
	void          []int // commits that are void in the version of all
	next          int   // the next commit to replay
	done          int64 // operations replayed
	origin        int   // elements up to base
	run0          int   // the first run after base
	items         []item
	tree          tree
	owners        owners         // the item of each element since base; none if it was inserted nowhere
	old           []int32        // items of elements up to base, in order
	deletions     []deletion     // parts of deletions
	deletionLists []deletionList // of each run since run0
	buf           []int          // scratch space for parents

	occupants map[int32]*occupant // the elements of slots

	inVersion Switchboard // the commits that are void or reverted in the walker's version
	inPresent Switchboard // those that are reverted in the present one
	reverted  Sink        // receives the changes of reverts, or nil
	isBlind   bool        // elements have returned that are older than base, whose numbers it does not know
	reached   int64       // the operations that the commits before next had when they were replayed
	isKept    bool        // it has gone back for a revert, which the next one would have to repeat
}

func newWalker(g *causal.Graph, l *log, judge Judge, base, length int) *walker {
	begin := l.firstOf(base + 1)
	w := &walker{graph: g, log: l, judge: judge, base: base, next: base + 1, tree: newTree(), run0: len(l.runs), origin: l.elements, reached: begin}
	if begin < l.n {
		w.run0 = l.runOf(begin)
		// The run may have begun before base.
		w.origin = l.cut(w.run0, begin, l.n).element
	}
	if base >= 0 {
		w.at = []int{base}
	}
	if length > 0 {
		// The old elements end at -2, so that the first new element does not extend their item.
		w.items = append(w.items, item{first: int32(-length) - 1, n: int32(length), left: front, right: back, state: present})
		w.tree.insert(none, 0)
		w.tree.resize(0, int32(length), int32(length))
		w.old = append(w.old, 0)
	}
	return w
}

// canFollow reports whether the walker can go on: its base is still critical, and no commit has grown since its replay.
func (w *walker) canFollow() bool {
	return isCritical(w.graph, w.base) && w.log.firstOf(w.next) == w.reached
}

// follow replays the remaining commits before end, and passes their effects to the sink, unless it is nil.
func (w *walker) follow(end int, sink Sink) {
	spans := w.graph.Order(w.next, end)
	w.next, w.reached = end, w.log.firstOf(end)
	if !w.judge.Voids() {
		for _, s := range spans {
			w.do(s, sink)
		}
		return
	}
	w.void = w.judge.Void(w.graph.Heads())
	for _, s := range spans {
		// The set of void commits may change with each commit.
		for c := s.First; c < s.End; c++ {
			w.do(causal.Span{First: c, End: c + 1}, sink)
		}
	}
}

// do replays a chain of commits.
func (w *walker) do(s causal.Span, sink Sink) {
	first, end := w.log.firstOf(s.First), w.log.firstOf(s.End)
	if first == end {
		return
	}
	w.done += end - first
	_, void := slices.BinarySearch(w.void, s.First)
	w.buf = w.graph.Parents(w.buf[:0], s.First)
	if len(w.log.reverts) > 0 {
		w.buf = withoutOldParents(w.graph, w.buf)
	}
	w.move(w.buf)
	for i := w.log.runOf(first); first < end; i++ {
		p := w.log.cut(i, first, end)
		first += p.n
		switch p = p.within(w.tree.seen); {
		case p.n == 0:
		case p.kind == Insert:
			w.insert(p, void, sink)
		case p.kind == replace:
			w.replace(p, void, sink)
		case p.kind == revert:
			w.revert(&w.log.reverts[p.pos], void)
		default:
			w.delete(p, i, void, sink)
		}
	}
	w.at = append(w.at[:0], s.End-1)
}

// move takes the walker to a version: it retreats the commits that the version lacks, and advances those that it has.
func (w *walker) move(version []int) {
	hidden := w.hide(version)
	if slices.Equal(w.at, version) && slices.Equal(w.hidden, hidden) {
		return
	}
	for _, c := range w.hidden {
		if _, stays := slices.BinarySearch(hidden, c); !stays {
			w.inVersion.Add([]int{c}, -1)
		}
	}
	retreat, advance := w.graph.Diff(w.at, version)
	for _, s := range retreat {
		w.toggle(s, -1, -1)
	}
	for _, s := range advance {
		w.toggle(s, 1, 1)
	}
	for _, c := range hidden {
		if _, was := slices.BinarySearch(w.hidden, c); !was {
			w.inVersion.Add([]int{c}, 1)
		}
	}
	w.settle()
	w.at, w.hidden = append(w.at[:0], version...), hidden
}

// hide lists the commits after base that are void in the version. Their insertions count as deleted elements, and
// their deletions are ignored.
func (w *walker) hide(version []int) []int {
	if !w.judge.Voids() {
		return nil
	}
	void := w.judge.Void(version)
	i, _ := slices.BinarySearch(void, w.base+1)
	return void[i:]
}

// A side is one of the two versions that a walker shows.
type side bool

const (
	inVersion side = false
	inPresent side = true
)

// toggle is affect for the walker's version. A call of settle must follow.
func (w *walker) toggle(s causal.Span, inserted, deleted int32) {
	w.affect(s, inserted, deleted, inVersion)
}

// affect adds to the counts of the elements that the commits inserted, and of the elements and commits that they deleted
// or reverted.
func (w *walker) affect(s causal.Span, inserted, deleted int32, in side) {
	first, end := w.log.firstOf(s.First), w.log.firstOf(s.End)
	if first == end {
		return
	}
	change, board := (*walker).change, &w.inVersion
	if in == inPresent {
		change, board = (*walker).conceal, &w.inPresent
	}

	for i := w.log.runOf(first); first < end; i++ {
		p := w.log.cut(i, first, end)
		first += p.n
		switch p.kind {
		case Insert, replace:
			change(w, int32(p.element-w.origin), int32(p.n), inserted)
			continue
		case revert:
			board.Add(w.log.reverts[p.pos].targets, deleted)
			continue
		}
		for k := w.firstDeletion(i); k != none; k = w.deletions[k].next {
			k := w.deletions[k]
			from, to := max(p.at, k.at), min(p.at+p.n, k.at+int64(k.n))
			if from >= to {
				continue
			}
			target := k.target + int32(from-k.at)
			if k.kind == backspace {
				target = k.target + int32(k.at+int64(k.n)-to)
			}
			change(w, target, int32(to-from), deleted)
		}
	}
}

// change adds to the state of n elements from e on.
func (w *walker) change(e, n, by int32) {
	for end := e + n; e < end; {
		i := w.itemOf(e)
		if i == none {
			e++
			continue
		}
		if o := w.occupants[e]; o != nil {
			w.changeOccupant(o, by)
			e++
			continue
		}

		i = w.isolate(i, e, end)
		it := &w.items[i]
		if it.state == present {
			w.tree.resize(i, -it.n, 0)
		}
		it.state += by
		if it.state == present {
			w.tree.resize(i, it.n, 0)
		}
		e = it.end()
	}
}

// itemOf is the item of an element, or none.
func (w *walker) itemOf(e int32) int32 {
	if e >= 0 {
		return w.owners.of(e)
	}
	return w.old[sort.Search(len(w.old), func(i int) bool { return w.items[w.old[i]].first > e })-1]
}

// isolate splits item i so that its elements from first to end-1 form an item of their own, which it returns.
func (w *walker) isolate(i, first, end int32) int32 {
	if first > w.items[i].first {
		i = w.split(i, first)
	}
	if end < w.items[i].end() {
		w.split(i, end)
	}
	return i
}

// split splits item i before element e, and returns the second half.
func (w *walker) split(i, e int32) int32 {
	it := &w.items[i]
	rest := item{first: e, n: it.end() - e, left: e - 1, right: it.right, state: it.state, gone: it.gone}
	it.n = e - it.first
	k := int32(len(w.items))
	w.items = append(w.items, rest)
	w.tree.insert(i, k)
	var seen, shown int32
	if rest.state == present {
		seen = rest.n
	}
	if rest.isShown() {
		shown = rest.n
	}
	w.tree.resize(i, -seen, -shown)
	w.tree.resize(k, seen, shown)
	if e < 0 {
		at := sort.Search(len(w.old), func(i int) bool { return w.items[w.old[i]].first >= e })
		w.old = slices.Insert(w.old, at, k)
		return k
	}
	w.owners.set(rest.first, rest.n, k)
	return k
}

// delete applies a piece of deletion run i. A void deletion is recorded but not shown.
func (w *walker) delete(p piece, i int, void bool, sink Sink) {
	for p.n > 0 {
		k, offset := w.tree.find(p.pos)
		e := w.items[k].first + int32(offset)
		n := min(int32(p.n), w.items[k].n-int32(offset))
		if p.kind == backspace {
			n = min(int32(p.n), int32(offset)+1)
			e -= n - 1
			p.pos -= int(n)
		}

		if s := w.slotOf(k); s != nil {
			w.deleteSlot(s, i, p.at, void, sink)
		} else {
			w.deleteItem(w.isolate(k, e, e+n), void, sink)
			w.addDeletion(i, deletion{at: p.at, target: e, n: n, kind: p.kind})
		}
		p.at += int64(n)
		p.n -= int64(n)
	}
}

// deleteItem deletes the elements of item k, which the walker's version has.
func (w *walker) deleteItem(k int32, void bool, sink Sink) {
	it := &w.items[k]
	it.state = deleted
	shown := int32(0)
	if it.isShown() && !void {
		shown = it.n
	}
	if sink != nil && shown > 0 {
		sink.Delete(w.tree.shownBefore(k), int(it.n))
	}
	if !void {
		it.gone++
	}
	w.tree.resize(k, -it.n, -shown)
}

// firstDeletion returns the first part of a deletion run, or none.
func (w *walker) firstDeletion(run int) int32 {
	if run-w.run0 >= len(w.deletionLists) {
		return none
	}
	return w.deletionLists[run-w.run0].first
}

// addDeletion appends a part to a deletion run. Parts come in order.
func (w *walker) addDeletion(run int, s deletion) {
	for len(w.deletionLists) <= run-w.run0 {
		w.deletionLists = append(w.deletionLists, deletionList{none, none})
	}
	s.next = none
	c := &w.deletionLists[run-w.run0]
	k := int32(len(w.deletions))
	switch {
	case c.last == none:
		c.first = k
	case w.deletions[c.last].joins(s):
		return
	default:
		w.deletions[c.last].next = k
	}
	c.last = k
	w.deletions = append(w.deletions, s)
}

// joins merges s into k if it continues k, and reports whether it did.
func (k *deletion) joins(s deletion) bool {
	switch {
	case k.at+int64(k.n) != s.at, k.kind != s.kind:
		return false
	case k.kind == Delete && s.target == k.target+k.n:
	case k.kind == backspace && s.target+s.n == k.target:
		k.target = s.target
	default:
		return false
	}
	k.n += s.n
	return true
}
