// Package sequence merges concurrent insertions and deletions in a text or list.
//
// It implements eg-walker (Gentle and Kleppmann, EuroSys 2025). The state is a log of
// operations with their original positions. Sequential operations are just appended. For
// concurrent ones, a walker replays the log since the last critical commit through a temporary
// list CRDT to transform their positions. Insertions at the same position are ordered by
// FugueMax (Weidner and Kleppmann, "The Art of the Fugue", 2023), which does not interleave
// runs typed forwards or backwards.
//
// Elements are stored elsewhere: the package numbers them in order of insertion and reports changes to a Sink. Read
// sequence.go first, then log.go; walker.go and integrate.go replay concurrent operations, revert.go takes
// the effect of commits away, and replace.go keeps one of the concurrent replacements of an element.
//
// Invariant: the order, and which operations are void for an invalid position, depend only on
// the commits, not on their arrival order or on where a replay began. A replay therefore starts
// from the sequence's verified length.
package sequence

import (
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// Sink receives the changes to the elements. Each position is valid after the preceding changes.
type Sink interface {
	// Insert inserts n elements, numbered from first on, at pos.
	Insert(pos, first, n int)
	// Delete removes n elements from pos on.
	Delete(pos, n int)
}

// Judge orders concurrent commits and names the void ones. All replicas must judge alike, so a Judge must not rely on
// the commits' numbers.
type Judge interface {
	// Before reports whether commit a comes before the concurrent commit b where both insert at the same place.
	Before(a, b int) bool
	// Beats reports whether commit a wins over commit b where both replace one element. A commit beats its ancestors.
	Beats(a, b int) bool
	// Void lists, in ascending order, the commits of a version that have no effect in it. A listed commit that is an
	// ancestor of a critical commit is listed for every later version too.
	Void(version []int) []int
	// Voids reports whether Void lists any commit of any version.
	Voids() bool
}

// Sequence is a log of operations and the progress of merging it. The zero value is empty. It is not safe for
// concurrent use.
type Sequence struct {
	before  int // elements that were there before the log
	log     log
	walker  *walker       // of the last concurrent operations, or nil
	merged  int64         // operations the sink knows about
	length  int           // of the sequence after them
	lengths []knownLength // ascending
}

// knownLength is the length of the sequence at a commit, where the log does not hold it.
type knownLength struct{ commit, length int32 }

// Len is the length of the sequence, as the Sink knows it.
func (s *Sequence) Len() int { return s.length }

// Begin gives an empty sequence n elements, numbered from 0, that are older than its log. Their commits must be
// ancestors of all commits in the log.
func (s *Sequence) Begin(n int) { s.before, s.length, s.log.elements = n, n, n }

// Elements is how many elements were ever inserted; the next gets it as its number.
func (s *Sequence) Elements() int { return s.log.elements }

// Insert logs that commit c inserts n elements at pos, and returns the number of the first. If no version can have had
// that position, ok is false and nothing is logged. Commits must come in the order of their numbers.
func (s *Sequence) Insert(g *causal.Graph, c, pos, n int) (first int, ok bool) {
	return s.addElements(g, c, Insert, pos, n)
}

func (s *Sequence) addElements(g *causal.Graph, c int, kind Kind, pos, n int) (first int, ok bool) {
	first = s.log.elements
	if n <= 0 || pos < 0 || pos > first || n > elementsMax-first {
		return first, false
	}
	s.log.add(g, c, kind, pos, int64(n))
	return first, true
}

// Delete adds to the log that commit c deletes up to n elements from pos on.
func (s *Sequence) Delete(g *causal.Graph, c, pos, n int) {
	// No version is longer than all that was ever inserted.
	if pos < 0 || pos >= s.log.elements || n <= 0 {
		return
	}
	s.log.add(g, c, Delete, pos, int64(min(n, s.log.elements-pos)))
}

// AppendCommits appends the commits that have an operation in the log.
func (s *Sequence) AppendCommits(commits []int) []int {
	for _, group := range s.log.commits {
		for i := range group.count {
			commits = append(commits, int(group.commit+i))
		}
	}
	return commits
}

// Known returns the number of elements that were ever inserted by commits outside these spans. No version without the
// spans is longer.
func (s *Sequence) Known(except []causal.Span) int { return s.KnownTo(math.MaxInt, except) }

// KnownTo is Known as of the time before commit c was added.
func (s *Sequence) KnownTo(c int, except []causal.Span) int {
	n := s.log.elementOf(s.log.firstOf(c))
	for _, span := range except {
		n -= s.log.elementOf(s.log.firstOf(span.End)) - s.log.elementOf(s.log.firstOf(span.First))
	}
	return n
}

// Merge passes the sink the effects of the operations that were added since the last Merge. g must hold their commits.
func (s *Sequence) Merge(g *causal.Graph, judge Judge, sink Sink) {
	for s.merged < s.log.n {
		c := s.log.commitOf(s.merged)
		if span, ok := g.Critical(c); ok {
			s.direct(g, judge, s.log.firstOf(span.End), sink)
			s.release()
			continue
		}
		s.concurrent(g, judge, c, sink)
	}
}

// direct applies the operations up to end without a replay: their authors had seen all earlier ones.
func (s *Sequence) direct(g *causal.Graph, judge Judge, end int64, sink Sink) {
	for i := s.log.runOf(s.merged); s.merged < end; i++ {
		r := &s.log.runs[i]
		if s.merged == r.at {
			r.length = int32(s.length)
		}
		piece := s.log.cut(i, s.merged, end)
		s.merged += piece.n
		switch piece = piece.within(s.length); {
		case piece.n == 0:
		case piece.kind == Insert:
			sink.Insert(piece.pos, piece.element, int(piece.n))
			s.length += int(piece.n)
		case piece.kind == replace:
			sink.Delete(piece.pos, int(piece.n))
			sink.Insert(piece.pos, piece.element, int(piece.n))
		case piece.kind == revert:
			s.directRevert(g, judge, &s.log.reverts[piece.pos], sink)
		default:
			sink.Delete(piece.start(), int(piece.n))
			s.length -= int(piece.n)
		}
	}
}

// concurrent replays the operations from commit c to the next critical one.
func (s *Sequence) concurrent(g *causal.Graph, judge Judge, c int, sink Sink) {
	base, end := g.Base(c)
	if s.log.replaces || len(s.log.revertsIn(base+1, end)) > 0 {
		s.record(g, judge, causal.Span{First: c, End: end}, true).play(&countingSink{sink, &s.length})
		s.merged = s.log.firstOf(end)
		return
	}

	// The last walker is reused if it has less to catch up with than a new one would have to replay.
	if w := s.walker; w == nil || (w.next <= base+1 && !w.isKept) || !w.canFollow() {
		from, length := s.replayStart(g, base, end)
		s.walker = newWalker(g, &s.log, judge, from, length)
	}
	s.walker.follow(c, nil)
	s.walker.follow(end, &countingSink{sink, &s.length})
	s.merged = s.log.firstOf(end)
}

func isCritical(g *causal.Graph, c int) bool {
	_, ok := g.Critical(c)
	return ok || c < 0
}

// release drops the walker once more operations have followed it than it has replayed. A commit that branches off there
// then costs a new walker no more than those operations again.
func (s *Sequence) release() {
	if w := s.walker; w != nil && s.merged-s.log.firstOf(w.next) > w.done {
		s.walker = nil
	}
}

// replayStart returns the commit at which a replay up to commit end begins, if possible base, and the length there.
func (s *Sequence) replayStart(g *causal.Graph, base, end int) (from, length int) {
	if base >= 0 && s.log.firstOf(base+1) == s.merged {
		if _, ok := s.lengthAt(base); !ok {
			s.lengths = append(s.lengths, knownLength{int32(base), int32(s.length)})
		}
		return base, s.length
	}
	return s.known(g, base, end)
}

// known is the newest critical commit up to base of which the length is known, and from which a replay up to commit end
// meets the targets of all its reverts.
func (s *Sequence) known(g *causal.Graph, base, end int) (from, length int) {
	for base >= 0 {
		oldest := s.log.oldestTarget(base+1, end)
		if length, ok := s.lengthAt(base); ok && oldest > base {
			return base, length
		}
		end = base + 1
		base, _ = g.Base(min(base, oldest))
	}
	return -1, s.before
}

// walkerBefore returns a new walker for a replay of the commits from first to end-1.
func (s *Sequence) walkerBefore(g *causal.Graph, judge Judge, first, end int) *walker {
	base, _ := g.Base(first)
	base, length := s.known(g, base, end)
	return newWalker(g, &s.log, judge, base, length)
}

// lengthAt is the length at a critical commit.
func (s *Sequence) lengthAt(c int) (length int, ok bool) {
	end := s.log.firstOf(c + 1)
	if end == 0 {
		return s.before, true
	}
	i := s.log.runOf(end - 1)
	if r := s.log.runs[i]; r.length != unknown {
		piece := s.log.cut(i, r.at, end).within(int(r.length))
		switch piece.kind {
		case Insert:
			return int(r.length) + int(piece.n), true
		case replace:
			return int(r.length), true
		case revert:
			return int(r.length) + s.log.reverts[r.pos].growth, true
		}
		return int(r.length) - int(piece.n), true
	}
	for i := len(s.lengths) - 1; i >= 0; i-- {
		if m := s.lengths[i]; int(m.commit) <= c {
			return int(m.length), s.log.firstOf(int(m.commit)+1) == end
		}
	}
	return 0, false
}

// Shift maps a position between two elements of an old version to the present. pos is clamped to the version's length.
// The position sticks to the element after it, or with left set to the one before it. The whole log must have been
// merged.
func (s *Sequence) Shift(g *causal.Graph, judge Judge, version []int, pos int, left bool) int {
	newest := -1
	for _, v := range version {
		newest = max(newest, v)
	}
	if slices.Equal(version, g.Heads()) {
		return min(max(pos, 0), s.length)
	}
	return s.walkBack(g, judge, judge, version, newest+1).gap(pos, left)
}

// countingSink is a Sink that keeps the sequence's length up to date.
type countingSink struct {
	Sink
	length *int
}

func (m *countingSink) Insert(pos, first, n int) {
	m.Sink.Insert(pos, first, n)
	*m.length += n
}

func (m *countingSink) Delete(pos, n int) {
	m.Sink.Delete(pos, n)
	*m.length -= n
}

// elementsMax is how many elements one sequence may ever have had.
const elementsMax = math.MaxInt32 - 2

// operationsMax bounds a log that is read, so that no sum overflows.
const operationsMax = 1 << 60
