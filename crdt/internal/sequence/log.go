package sequence

import (
	"sort"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// Kind is the type of an operation.
type Kind uint8

// The kinds of operations.
const (
	Insert    Kind = iota
	Delete         // forwards: the position stays, as the following elements move up
	backspace      // backwards: the position falls by one each time
	revert         // one operation, without a position: see reversal
	replace        // forwards, like an insertion: see slot
)

// makes reports whether each operation of this kind makes an element.
func (k Kind) makes() bool { return k == Insert || k == replace }

// unknown is the length before a run that was merged by a walker.
const unknown = -1

// run is a series of operations, each of which continues where the last has ended. Each operation inserts, deletes or
// replaces one element.
type run struct {
	at      int64 // operations before it in the log
	pos     int32 // of the first
	length  int32 // of the sequence before the first, or unknown
	element int32 // the number of the first that it makes
	kind    Kind
}

// commitGroup assigns operations to commits: count consecutive commits have stride operations each.
type commitGroup struct {
	at, stride    int64
	commit, count int32
}

// log is all operations on a sequence, in the order of the commits' numbers. Operations are numbered in 64 bits:
// each clearing of a text counts one for every element that it has ever had.
type log struct {
	runs     []run
	commits  []commitGroup
	reverts  []reversal
	n        int64 // operations
	elements int   // that they have made
	replaces bool  // one is a replacement
}

// add appends n operations of one kind by commit c.
func (l *log) add(g *causal.Graph, c int, kind Kind, pos int, n int64) {
	last := l.lastCommit()
	// A run never leaves a chain of commits, so that a replay of the chain meets it in order.
	if !continuesChain(g, last, c) || !l.extend(kind, pos, n) {
		l.runs = append(l.runs, run{at: l.n, pos: int32(pos), length: unknown, element: int32(l.elements), kind: kind})
	}
	l.attribute(c, last, n)
	l.n += n
	if kind.makes() {
		l.elements += int(n)
	}
	l.replaces = l.replaces || kind == replace
}

// lastCommit returns the newest commit with an operation, or -1.
func (l *log) lastCommit() int {
	if k := len(l.commits); k > 0 {
		return int(l.commits[k-1].commit + l.commits[k-1].count - 1)
	}
	return -1
}

// extend adds the operations to the last run if they continue it.
func (l *log) extend(kind Kind, pos int, n int64) bool {
	r := &l.runs[len(l.runs)-1]
	size := l.n - r.at
	switch {
	case kind.makes():
		return r.kind == kind && int64(pos) == int64(r.pos)+size
	case r.kind == Delete && pos == int(r.pos):
		return true
	case n == 1 && r.kind == Delete && size == 1 && pos == int(r.pos)-1:
		r.kind = backspace
		return true
	}
	return n == 1 && r.kind == backspace && int64(pos) == int64(r.pos)-size
}

// attribute assigns the next n operations to commit c.
func (l *log) attribute(c, last int, n int64) {
	k := len(l.commits) - 1
	switch {
	case last != c && last >= 0 && last+1 == c && l.commits[k].stride == n:
		l.commits[k].count++
	case last != c:
		l.commits = append(l.commits, commitGroup{at: l.n, commit: int32(c), count: 1, stride: n})
	case l.commits[k].count == 1:
		l.commits[k].stride += n
	default:
		m := &l.commits[k]
		m.count--
		l.commits = append(l.commits, commitGroup{at: m.at + int64(m.count)*m.stride, commit: int32(c), count: 1, stride: m.stride + n})
	}
}

// runOf is the index of the run with operation i.
func (l *log) runOf(i int64) int {
	if k := len(l.runs) - 1; k >= 0 && l.runs[k].at <= i {
		return k
	}
	return sort.Search(len(l.runs), func(k int) bool { return l.runs[k].at > i }) - 1
}

// commitOf is the commit of operation i.
func (l *log) commitOf(i int64) int {
	k := len(l.commits) - 1
	if l.commits[k].at > i {
		k = sort.Search(k, func(k int) bool { return l.commits[k].at > i }) - 1
	}
	m := l.commits[k]
	return int(m.commit) + int((i-m.at)/m.stride)
}

// firstOf is the first operation of the commits from c on.
func (l *log) firstOf(c int) int64 {
	k := len(l.commits) - 1
	if k >= 0 && int(l.commits[k].commit) > c {
		k = sort.Search(k, func(k int) bool { return int(l.commits[k].commit) > c }) - 1
	}
	if k < 0 {
		return 0
	}
	m := l.commits[k]
	return m.at + int64(min(c-int(m.commit), int(m.count)))*m.stride
}

// commitOfElement is the commit that inserted element e.
func (l *log) commitOfElement(e int) int {
	// A deletion has the number of the next insertion, so the last run up to e that makes
	// elements has it.
	k := sort.Search(len(l.runs), func(k int) bool { return int(l.runs[k].element) > e }) - 1
	for !l.runs[k].kind.makes() {
		k--
	}
	r := l.runs[k]
	return l.commitOf(r.at + int64(e) - int64(r.element))
}

// elementOf returns the number of elements that the first i operations have inserted.
func (l *log) elementOf(i int64) int {
	if i == l.n {
		return l.elements
	}
	k := l.runOf(i)
	if r := l.runs[k]; !r.kind.makes() {
		return int(r.element)
	}
	return l.cut(k, i, l.end(k)).element
}

// end is the operation after run i.
func (l *log) end(i int) int64 {
	if i+1 < len(l.runs) {
		return l.runs[i+1].at
	}
	return l.n
}

// piece is a part of a run.
type piece struct {
	kind    Kind
	at      int64 // operations before it in the log
	pos     int
	element int
	n       int64
}

// cut is the part of run i that is in the operations from first to end-1.
func (l *log) cut(i int, first, end int64) piece {
	r := l.runs[i]
	first, end = max(first, r.at), min(end, l.end(i))
	p := piece{kind: r.kind, at: first, pos: int(r.pos), element: int(r.element), n: end - first}
	switch skip := int(first - r.at); r.kind {
	case Insert, replace:
		p.pos += skip
		p.element += skip
	case backspace:
		p.pos -= skip
	}
	return p
}

// within clips the piece to a sequence of this length: operations on missing positions have no effect. An insertion is
// kept or dropped as a whole. The remaining number fits 32 bits.
func (p piece) within(length int) piece {
	switch p.kind {
	case Insert:
		if p.pos > length {
			p.n = 0
		}
	case Delete, replace:
		p.n = max(0, min(p.n, int64(length-p.pos)))
	case backspace:
		if skip := int64(p.pos - (length - 1)); skip > 0 {
			skip = min(skip, p.n)
			p.at, p.pos, p.n = p.at+skip, p.pos-int(skip), p.n-skip
		}
	}
	return p
}

// start returns the lowest position that the piece affects.
func (p piece) start() int {
	if p.kind == backspace {
		return p.pos - int(p.n) + 1
	}
	return p.pos
}

// entersCritical reports whether a critical span begins after commit a, and no later than b. Within a chain that
// happens only after Graph.Unsettle. A run must begin there, to hold the length.
func entersCritical(g *causal.Graph, a, b int) bool {
	span, critical := g.Critical(b)
	return critical && a < span.First
}

// continuesChain reports whether a run whose newest commit is last, or -1, may take the operations of commit c.
func continuesChain(g *causal.Graph, last, c int) bool {
	if last < 0 {
		return false
	}
	if last == c {
		return true
	}
	return g.Chain(last, c) && !entersCritical(g, last, c)
}
