package sequence

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// A sequence is encoded as its log, sorted by a numbering of the commits on which all replicas agree. Numbers are
// unsigned varints unless noted:
//
//	length   of the sequence
//	before   elements that were there before the log
//	commits  how many groups; of each: commits without operations before it, how many
//	         commits, operations of each
//	runs     how many; of each: operations × 4 + kind, position, as zigzag distance from where
//	         the run before has ended. A revert is one operation, at distance 0. Replacements
//	         have a revert's kind, and count one operation more
//	reverts  of each: how many targets, those; the growth of the sequence if the commit is critical, zigzag
//	lengths  how many critical chains have operations; of each: length before the first
const kinds = 4

// commitOps is the operations of one commit.
type commitOps struct {
	commit int
	at, n  int64
}

// Append encodes the sequence, whose whole log must have been merged. number maps each commit to its number in g.
func (s *Sequence) Append(b []byte, g *causal.Graph, number []int32) []byte {
	b = pack.AppendUint(pack.AppendUint(b, s.length), s.before)
	var list []commitOps
	for _, m := range s.log.commits {
		for k := range int(m.count) {
			list = append(list, commitOps{int(number[int(m.commit)+k]), m.at + int64(k)*m.stride, m.stride})
		}
	}
	slices.SortFunc(list, func(x, y commitOps) int { return cmp.Compare(x.commit, y.commit) })
	var sorted log
	for _, d := range list {
		s.log.copy(&sorted, g, d, number)
	}
	b = appendCommits(b, list)
	b = pack.AppendUint(b, len(sorted.runs))
	cursor := int64(0)
	for i, r := range sorted.runs {
		n := sorted.end(i) - r.at
		head := uint64(n)*kinds + uint64(r.kind)
		if r.kind == replace {
			head = uint64(n+1)*kinds + uint64(revert)
		}
		b = binary.AppendUvarint(b, head)
		if r.kind == revert {
			b = append(b, 0)
			continue
		}
		b = binary.AppendVarint(b, int64(r.pos)-cursor)
		cursor = r.after(n)
	}
	return s.appendLengths(appendReverts(b, g, sorted.reverts), g)
}

func appendReverts(b []byte, g *causal.Graph, reverts []reversal) []byte {
	for _, r := range reverts {
		b = pack.AppendUint(b, len(r.targets))
		for _, target := range r.targets {
			b = pack.AppendUint(b, target)
		}
		if !isCritical(g, r.commit) {
			r.growth = 0
		}
		b = binary.AppendVarint(b, int64(r.growth))
	}
	return b
}

// copy adds the operations of a commit to another log. It adds deletions as if one by one, so that the encoding does
// not depend on how they arrived.
func (l *log) copy(to *log, g *causal.Graph, d commitOps, number []int32) {
	first, end := d.at, d.at+d.n
	for i := l.runOf(first); first < end; i++ {
		p := l.cut(i, first, end)
		first += p.n
		switch p.kind {
		case Insert, replace:
			to.add(g, d.commit, p.kind, p.pos, p.n)
		case Delete:
			to.add(g, d.commit, Delete, p.pos, 1) // only the first can continue a run of backspaces
			if p.n > 1 {
				to.add(g, d.commit, Delete, p.pos, p.n-1)
			}
		case backspace:
			for k := range int(p.n) {
				to.add(g, d.commit, Delete, p.pos-k, 1)
			}
		case revert:
			r := reversal{commit: d.commit, growth: l.reverts[p.pos].growth}
			for _, target := range l.reverts[p.pos].targets {
				r.targets = append(r.targets, int(number[target]))
			}
			slices.Sort(r.targets)
			to.addRevert(r)
		}
	}
}

// after is the position where a run of n operations ends.
func (r *run) after(n int64) int64 {
	if r.kind == replace {
		return int64(r.pos) + n
	}
	return int64(r.pos) + n*r.kind.direction()
}

// Reading a snapshot spends most of its time on runs, whose kinds no processor predicts. These functions do not branch,
// and hold only for insertions and deletions.

// direction is 1, 0 or -1: how each operation moves the position.
func (k Kind) direction() int64 { return 1 - int64(k) }

// inserts is 1 for an insertion, else 0.
func (k Kind) inserts() int64 { return (2 - int64(k)) >> 1 }

// reach is the number of elements from its position on that a run of n operations needs: 0, n or 1.
func (k Kind) reach(n int64) int64 { return n*int64(k&1) + int64(k>>1) }

func appendCommits(b []byte, list []commitOps) []byte {
	var groups [][]commitOps
	for first := 0; first < len(list); {
		end := first + 1
		for end < len(list) && list[end].n == list[first].n && list[end].commit == list[end-1].commit+1 {
			end++
		}
		groups = append(groups, list[first:end])
		first = end
	}
	b = pack.AppendUint(b, len(groups))
	next := 0
	for _, group := range groups {
		b = pack.AppendUint(b, group[0].commit-next)
		b = binary.AppendUvarint(pack.AppendUint(b, len(group)), uint64(group[0].n))
		next = group[0].commit + len(group)
	}
	return b
}

// appendLengths writes the length before each critical chain that has operations. A critical commit has the same number
// in every order. It was critical when it arrived too, so it was merged directly and the length is known.
func (s *Sequence) appendLengths(b []byte, g *causal.Graph) []byte {
	var lengths []int
	for _, span := range g.CriticalSpans() {
		if at := s.log.firstOf(span.First); at < s.log.firstOf(span.End) {
			lengths = append(lengths, int(s.log.runs[s.log.runOf(at)].length))
		}
	}
	b = pack.AppendUint(b, len(lengths))
	for _, n := range lengths {
		b = pack.AppendUint(b, n)
	}
	return b
}

// Read decodes the output of Append into an empty sequence.
func (s *Sequence) Read(r *pack.Reader, g *causal.Graph) {
	s.length, s.before = r.UpTo(elementsMax), r.UpTo(elementsMax)
	s.log.elements = s.before
	next, ops := 0, int64(0)
	for range r.Count(3) {
		m := commitGroup{at: ops, commit: int32(next + r.UpTo(g.Len()-next))}
		m.count = int32(r.UpTo(g.Len() - int(m.commit)))
		m.stride = r.UpTo64((operationsMax - ops) / int64(max(m.count, 1)))
		next = int(m.commit) + int(m.count)
		ops += int64(m.count) * m.stride
		if m.count == 0 || m.stride == 0 {
			r.Fail("commits without operations")
			return
		}
		s.log.commits = append(s.log.commits, m)
	}
	s.readRuns(r)
	if s.log.n != ops {
		r.Fail("%d operations, of %d by commits", s.log.n, ops)
	}
	if ops == 0 && s.length != s.before {
		r.Fail("length %d, not %d", s.length, s.before)
	}
	if r.Err() != nil {
		return
	}
	s.readReverts(r)
	s.readLengths(r, g)
	s.merged = s.log.n
}

// readRuns decodes the log of operations, as runs. A run is two numbers: its size and kind in one, and its position
// relative to the end of the run before it.
func (s *Sequence) readRuns(r *pack.Reader) {
	l := &s.log
	n := r.Count(2)
	runs := make([]run, n)
	cursor, ops, elements := int64(0), l.n, int64(l.elements)
	var numbers [256]uint64 // two for each run
	for i := range runs {
		at := 2 * uint(i) % uint(len(numbers))
		if at == 0 {
			r.Fill(numbers[:min(len(numbers), 2*(n-i))])
		}
		head := numbers[at]
		kind, size, pos := Kind(head%kinds), int64(head/kinds), cursor+pack.Unzigzag(numbers[at+1])
		end := pos + size*kind.direction()
		if pos < 0 || pos > elementsMax || size == 0 || size > operationsMax-ops || kind > backspace || end < -1 || end > elementsMax {
			switch replaced := size - 1; {
			case kind == revert && replaced == 0 && pos == cursor:
				runs[i] = run{at: ops, pos: int32(len(l.reverts)), length: unknown, element: int32(elements), kind: revert}
				l.reverts = append(l.reverts, reversal{at: ops})
				ops++
			case kind == revert && replaced > 0 && replaced <= elementsMax-elements && pos >= 0 && pos <= elements:
				runs[i] = run{at: ops, pos: int32(pos), length: unknown, element: int32(elements), kind: replace}
				cursor, ops, elements = pos+replaced, ops+replaced, elements+replaced
				l.replaces = true
			default:
				r.Fail("run of %d at %d", size, pos)
				return
			}
			continue
		}
		runs[i] = run{at: ops, pos: int32(pos), length: unknown, element: int32(elements), kind: kind}
		cursor, ops = end, ops+size
		elements += size * kind.inserts()
		if elements > elementsMax {
			r.Fail("%d elements", elements)
			return
		}
	}
	l.runs, l.n, l.elements = runs, ops, int(elements)
}

// readReverts reads the operands of the reverts, whose runs were read.
func (s *Sequence) readReverts(r *pack.Reader) {
	for i := range s.log.reverts {
		x := &s.log.reverts[i]
		x.commit = s.log.commitOf(x.at)
		for range r.Count(1) {
			x.targets = append(x.targets, r.UpTo(x.commit))
		}
		growth := r.Signed()
		x.growth = int(growth)

		isOrdered := len(x.targets) > 0 && slices.IsSorted(x.targets) && x.targets[len(x.targets)-1] < x.commit
		if !isOrdered || growth < -elementsMax || growth > elementsMax {
			r.Fail("revert by commit %d", x.commit)
			return
		}
	}
}

// readLengths computes the lengths before all runs of critical chains.
func (s *Sequence) readLengths(r *pack.Reader, g *causal.Graph) {
	n := r.Count(1)
	length := int64(0)
	// Only the length before each chain is stored. Within a chain nothing is concurrent, so the other lengths follow
	// from its operations.
	for _, span := range g.CriticalSpans() {
		at, end := s.log.firstOf(span.First), s.log.firstOf(span.End)
		if at == end {
			continue
		}
		n--
		if n < 0 {
			break
		}
		length = r.UpTo64(elementsMax)

		for i := s.log.runOf(at); at < end; i++ {
			run := &s.log.runs[i]
			if run.at < at {
				r.Fail("a run leads into a critical chain")
				return
			}
			run.length = int32(length)
			// It is the whole run, or its beginning.
			size := min(s.log.end(i), end) - at
			at += size
			if run.kind == replace {
				continue
			}
			if run.kind == revert {
				length = min(max(0, length+int64(s.log.reverts[run.pos].growth)), int64(run.element))
				continue
			}
			// Operations beyond the end have no effect. The others add one element each, or remove one.
			if int64(run.pos)+run.kind.reach(size) > length {
				size = piece{kind: run.kind, pos: int(run.pos), n: size}.within(int(length)).n
			}
			length += size * (2*run.kind.inserts() - 1)
		}
	}

	if n != 0 {
		r.Fail("%d lengths too many", n)
	}
	// If the newest commit is critical and has operations, the computed length must be the present one.
	if _, ok := g.Critical(g.Len() - 1); ok && s.log.firstOf(g.Len()) > s.log.firstOf(g.Len()-1) && length != int64(s.length) {
		r.Fail("length %d, not %d", s.length, length)
	}
}
