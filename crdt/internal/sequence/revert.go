package sequence

import (
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// A revert takes away the effect of earlier commits, its targets: their insertions count as deleted elements, and their
// deletions and reverts are ignored. Only a replay knows which elements that concerns, so a walker applies it even in a
// critical commit. A walker that replays a revert must begin before its targets.

// reversal holds the operands of a revert, whose run has its index as the position.
type reversal struct {
	at      int64 // operations before it in the log
	commit  int
	targets []int // ascending; each has operations in the log
	growth  int   // of the sequence, if the commit is critical
}

// Revert adds to the log that commit c takes away the effect of some ancestors. A commit does so at most once.
// Merge then passes the sink the elements that show again as insertions, under their old numbers.
func (s *Sequence) Revert(g *causal.Graph, c int, targets []int) {
	targets = slices.DeleteFunc(slices.Sorted(slices.Values(targets)), func(t int) bool { return !s.Edited(t) })
	if len(targets) > 0 && !s.Reverts(c) {
		s.log.addRevert(reversal{commit: c, targets: slices.Compact(targets)})
	}
}

// Edited reports whether commit c has an operation in the log.
func (s *Sequence) Edited(c int) bool { return s.log.firstOf(c) < s.log.firstOf(c+1) }

// Reverts reports whether commit c has a revert in the log.
func (s *Sequence) Reverts(c int) bool { return len(s.log.revertsIn(c, c+1)) > 0 }

// Restores reports whether the next Merge may insert elements that an earlier one has deleted or left out.
func (s *Sequence) Restores() bool {
	k := len(s.log.reverts)
	return s.log.replaces || (k > 0 && s.log.reverts[k-1].at >= s.merged)
}

// AppendLapsed appends the commits that have left no trace: those that are reverted, and those that only revert.
func (s *Sequence) AppendLapsed(commits []int, g *causal.Graph, judge Judge) []int {
	flips := s.log.flips(judge.Void(g.Heads()))
	for c, list := range flips {
		if len(list)%2 == 1 {
			commits = append(commits, c)
		}
	}
	for _, r := range s.log.reverts {
		onlyReverts := s.log.firstOf(r.commit+1)-s.log.firstOf(r.commit) == 1
		if onlyReverts && len(flips[r.commit])%2 == 0 {
			commits = append(commits, r.commit)
		}
	}
	return commits
}

func (l *log) addRevert(r reversal) {
	r.at = l.n
	l.runs = append(l.runs, run{at: l.n, pos: int32(len(l.reverts)), length: unknown, element: int32(l.elements), kind: revert})
	l.reverts = append(l.reverts, r)
	l.attribute(r.commit, l.lastCommit(), 1)
	l.n++
}

// revertsIn returns the reverts of the commits from first to end-1.
func (l *log) revertsIn(first, end int) []reversal {
	if len(l.reverts) == 0 {
		return nil
	}
	index := func(c int) int {
		return sort.Search(len(l.reverts), func(i int) bool { return l.reverts[i].commit >= c })
	}
	return l.reverts[index(first):index(max(first, end))]
}

// oldestTarget returns the oldest target of the commits from first to end-1, if that precedes first, and else first.
func (l *log) oldestTarget(first, end int) int {
	oldest := first
	for _, r := range l.revertsIn(first, end) {
		oldest = min(oldest, r.targets[0])
	}
	return oldest
}

// flips lists, for each commit that was ever reverted, the commits that have turned it off and on, in turns. Some void
// commits, which are ascending, are left out.
func (l *log) flips(void []int) map[int][]int {
	flips := make(map[int][]int)
	var board Switchboard
	for _, r := range l.reverts {
		if _, isVoid := slices.BinarySearch(void, r.commit); isVoid {
			continue
		}
		board.Add(r.targets, 1)
		for c, by, ok := board.Next(); ok; c, by, ok = board.Next() {
			if _, isVoid := slices.BinarySearch(void, c); isVoid {
				continue
			}
			flips[c] = append(flips[c], r.commit)
			for _, earlier := range l.revertsIn(c, c+1) {
				board.Add(earlier.targets, -by)
			}
		}
	}
	return flips
}

// withoutOldParents drops the parents that a critical one follows. A commit with a revert has such a parent, and each
// comparison of versions would walk back to it.
func withoutOldParents(g *causal.Graph, parents []int) []int {
	if len(parents) < 2 {
		return parents
	}
	before, _ := g.Base(slices.Max(parents) + 1)
	return slices.DeleteFunc(parents, func(p int) bool { return p < before })
}

// A Switchboard counts the reasons for which commits have no effect. The zero value knows none.
type Switchboard struct {
	switches map[int]commitSwitch
	due      []int // commits whose count has changed, ascending
}

type commitSwitch struct {
	reasons int32
	isOff   bool // as Next has reported it
}

// Add adds to the reasons of some commits.
func (b *Switchboard) Add(commits []int, by int32) {
	if b.switches == nil {
		b.switches = make(map[int]commitSwitch)
	}
	for _, c := range commits {
		s := b.switches[c]
		s.reasons += by
		b.switches[c] = s
		if i, found := slices.BinarySearch(b.due, c); !found {
			b.due = slices.Insert(b.due, i, c)
		}
	}
}

// IsOff reports whether Next has last reported that commit c goes off.
func (b *Switchboard) IsOff(c int) bool { return b.switches[c].isOff }

// Next returns a commit that goes off, with 1, or on again, with -1. The newest comes first: it decides about older ones
// only, so each commit changes once, however the reverts are nested.
func (b *Switchboard) Next() (c int, by int32, ok bool) {
	for len(b.due) > 0 {
		c, b.due = b.due[len(b.due)-1], b.due[:len(b.due)-1]
		s := b.switches[c]
		if s.isOff == (s.reasons > 0) {
			continue
		}
		s.isOff = !s.isOff
		b.switches[c] = s
		if s.isOff {
			return c, 1, true
		}
		return c, -1, true
	}
	return 0, 0, false
}

// settle gives the walker's version the effect of the commits that have gone off or on.
func (w *walker) settle() {
	for c, by, ok := w.inVersion.Next(); ok; c, by, ok = w.inVersion.Next() {
		w.toggle(causal.Span{First: c, End: c + 1}, by, -by)
	}
}

// revert applies a revert. A void one counts only in the versions that do not know it to be void.
func (w *walker) revert(r *reversal, void bool) {
	w.inVersion.Add(r.targets, 1)
	w.settle()
	if !void {
		w.switchPresent(r.targets, 1)
	}
}

// switchPresent adds to the reasons for which some commits have no effect in the present sequence.
func (w *walker) switchPresent(commits []int, reasons int32) {
	w.inPresent.Add(commits, reasons)
	for c, by, ok := w.inPresent.Next(); ok; c, by, ok = w.inPresent.Next() {
		if _, isVoid := slices.BinarySearch(w.void, c); !isVoid {
			w.affect(causal.Span{First: c, End: c + 1}, by, -by, inPresent)
		}
	}
}

// conceal adds to the reasons for which n elements from e on are not in the present sequence.
func (w *walker) conceal(e, n, by int32) {
	for end := e + n; e < end; {
		i := w.itemOf(e)
		if i == none {
			e++
			continue
		}
		if o := w.occupants[e]; o != nil {
			w.concealOccupant(o, by, w.reverted)
			e++
			continue
		}

		i = w.isolate(i, e, end)
		it := &w.items[i]
		e = it.end()
		wasShown := it.isShown()
		it.gone += by
		if wasShown == it.isShown() {
			continue
		}

		w.tree.resize(i, 0, -by*it.n)
		switch {
		case w.reverted == nil:
		case wasShown:
			w.reverted.Delete(w.tree.shownBefore(i), int(it.n))
		default:
			w.showAgain(i, it.first, w.reverted)
		}
	}
}

// showAgain passes the sink the elements of an item from first on, which may be older than the replay.
func (w *walker) showAgain(i, first int32, sink Sink) {
	number, ok := w.number(first)
	sink.Insert(w.tree.shownBefore(i), number, int(w.items[i].n))
	w.isBlind = w.isBlind || !ok
}

// A recording is a Sink that keeps the changes of a replay, which may have to be repeated.
type recording struct{ changes []change }

// change is an insertion of n elements, or with a negative n a deletion.
type change struct{ pos, first, n int }

func (r *recording) Insert(pos, first, n int) { r.changes = append(r.changes, change{pos, first, n}) }

func (r *recording) Delete(pos, n int) { r.changes = append(r.changes, change{pos: pos, n: -n}) }

// play passes the changes to a sink.
func (r *recording) play(sink Sink) {
	for _, c := range r.changes {
		if c.n > 0 {
			sink.Insert(c.pos, c.first, c.n)
		} else {
			sink.Delete(c.pos, -c.n)
		}
	}
}

// directRevert applies the revert of a critical commit.
func (s *Sequence) directRevert(g *causal.Graph, judge Judge, r *reversal, sink Sink) {
	before := s.length
	s.record(g, judge, causal.Span{First: r.commit, End: r.commit + 1}, false).play(&countingSink{sink, &s.length})
	r.growth = s.length - before
}

// record replays some commits that may show old elements again. It returns the changes of the reverts or, if isWhole, all.
func (s *Sequence) record(g *causal.Graph, judge Judge, commits causal.Span, isWhole bool) *recording {
	return s.replayReverts(g, judge, commits, commits.First, func(w *walker, changes *recording) {
		var others Sink
		if isWhole {
			others = changes
		}
		w.follow(commits.End, others)
	})
}

// Preview passes a sink the changes that a revert of some commits would make now. They are ascending, and the whole log
// must have been merged. The revert then continues the same replay.
func (s *Sequence) Preview(g *causal.Graph, judge Judge, targets []int, sink Sink) {
	s.replayReverts(g, judge, causal.Span{First: g.Len(), End: g.Len()}, targets[0], func(w *walker, _ *recording) {
		w.switchPresent(targets, 1)
		w.reverted = nil
		w.switchPresent(targets, -1)
	}).play(sink)
}

// replayReverts takes a walker to the start of some commits, and records the reverts that do applies there. The walker
// begins before commit oldest, before the targets, and before the insertion of each element that returns.
//
// Each of a run of undos reaches a little further back. So a walker that falls short gives way to one that reaches several
// times as far, which keeps the run linear.
func (s *Sequence) replayReverts(g *causal.Graph, judge Judge, commits causal.Span, oldest int, do func(*walker, *recording)) *recording {
	further := func(w *walker) *walker {
		return s.walkerBefore(g, judge, max(0, min(oldest, w.base-backFactor*(commits.End-w.base))), commits.End)
	}
	w := s.walker
	switch {
	case w == nil || !w.canFollow():
		w = s.walkerBefore(g, judge, oldest, commits.End)
	case min(oldest, s.log.oldestTarget(w.next, commits.End)) <= w.base:
		w = further(w)
	}

	for ; ; w = further(w) {
		changes := new(recording)
		w.follow(commits.First, nil)
		w.reverted = changes
		do(w, changes)
		w.reverted = nil
		if !w.isBlind {
			s.walker, w.isKept = w, true
			return changes
		}
	}
}
