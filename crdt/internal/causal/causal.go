// Package causal tracks the causal order of a document's commits.
//
// A merge must know which commits an author had seen. A [Graph] holds the parents of each commit, and compares versions
// by walking back from their heads. Read causal.go first; diff.go compares versions, and order.go sorts commits.
//
// Commits are numbered in order of addition, so parents have smaller numbers than children.
// Numbers differ between replicas and must not decide anything that replicas agree on. A
// version is a set of commits, given by its heads; the empty version precedes the first commit.
//
// A commit is critical if every other commit is its ancestor or descendant. Edits after it can
// be merged without the history before it (Gentle and Kleppmann, "Collaborative Text Editing
// with Eg-walker", EuroSys 2025, §3.5).
//
// Invariant: memory is proportional to branches and merges, not to commits: a linear run of
// commits is one entry.
package causal

import (
	"fmt"
	"iter"
	"slices"
	"sort"
)

// Span is the commits First to End-1.
type Span struct{ First, End int }

// Len returns the number of commits in the span.
func (s Span) Len() int { return s.End - s.First }

// run is a chain of commits: each but the first has its predecessor as its only parent. A run ends where the next
// begins.
type run struct {
	first   int32
	parents int32 // the index in Graph.parents of the first commit's parents
}

// CommitsMax is how many commits a graph may hold.
const CommitsMax = 1<<31 - 1

// Graph is the commits of one document. The zero value is empty and ready; it is not safe
// for concurrent use.
type Graph struct {
	runs     []run
	parents  []int32 // of the first commits of all runs
	heads    []int   // ascending
	critical []Span  // ascending, apart from each other
	n        int
}

// Len is the number of commits; the next one added gets it as its number.
func (g *Graph) Len() int { return g.n }

// Heads are the commits without children, ascending. They are the version that holds
// every commit. The slice must not be changed.
func (g *Graph) Heads() []int { return g.heads }

// Add adds a commit with these parents, which must be in the graph, and returns its
// number. None means that it is a root.
func (g *Graph) Add(parents ...int) int {
	c := g.n
	if c == CommitsMax {
		panic("causal: too many commits") // documents are bounded long before
	}
	newest := -1
	for _, p := range parents {
		if p < 0 || p >= c {
			panic(fmt.Sprintf("causal: commit %d has parent %d", c, p))
		}
		newest = max(newest, p)
	}

	// A commit whose only parent is the previous commit continues that one's run, and needs no entry.
	if len(parents) != 1 || newest != c-1 {
		g.runs = append(g.runs, run{first: int32(c), parents: int32(len(g.parents))})
		for _, p := range parents {
			g.parents = append(g.parents, int32(p))
		}
	}
	g.n++

	// The commit replaces its parents among the heads. As the only head it follows all others, and so is critical.
	g.retract(newest)
	if len(g.heads) == 1 && newest == g.heads[0] {
		g.heads[0] = c
	} else {
		g.heads = slices.DeleteFunc(g.heads, func(h int) bool { return slices.Contains(parents, h) })
		g.heads = append(g.heads, c)
	}
	if len(g.heads) == 1 {
		g.extend(c)
	}
	return c
}

// AddChain adds a chain of n commits, the first of which has these parents. It returns the number of the last.
func (g *Graph) AddChain(n int, parents ...int) int {
	c := g.Add(parents...)
	g.n += n - 1
	last := c + n - 1
	g.heads[len(g.heads)-1] = last
	if len(g.heads) == 1 {
		g.critical[len(g.critical)-1].End = last + 1
	}
	return last
}

// retract unmarks the critical commits that are not ancestors of a new commit with this newest parent. Every commit
// that was added after a critical one descends from it, so comparing numbers is enough.
func (g *Graph) retract(newest int) {
	for len(g.critical) > 0 {
		last := &g.critical[len(g.critical)-1]
		last.End = min(last.End, newest+1)
		if last.First < last.End {
			return
		}
		g.critical = g.critical[:len(g.critical)-1]
	}
}

func (g *Graph) extend(c int) {
	if k := len(g.critical) - 1; k >= 0 && g.critical[k].End == c {
		g.critical[k].End++
		return
	}
	g.critical = append(g.critical, Span{c, c + 1})
}

// runOf is the index of the run that holds c.
func (g *Graph) runOf(c int) int {
	if k := len(g.runs) - 1; k >= 0 && int(g.runs[k].first) <= c {
		return k
	}
	low, high := 0, len(g.runs)
	if near := high - 16; near > 0 && int(g.runs[near].first) <= c { // most searches are for recent commits
		low = near
	}
	return low + sort.Search(high-low, func(i int) bool { return int(g.runs[low+i].first) > c }) - 1
}

// runEnd is the commit after the last of run i.
func (g *Graph) runEnd(i int) int {
	if i+1 < len(g.runs) {
		return int(g.runs[i+1].first)
	}
	return g.n
}

func (g *Graph) runParents(i int) []int32 {
	end := len(g.parents)
	if i+1 < len(g.runs) {
		end = int(g.runs[i+1].parents)
	}
	return g.parents[g.runs[i].parents:end]
}

// Parents appends the parents of c to buf, as they were added.
func (g *Graph) Parents(buf []int, c int) []int {
	i := g.runOf(c)
	if c > int(g.runs[i].first) {
		return append(buf, c-1)
	}
	for _, p := range g.runParents(i) {
		buf = append(buf, int(p))
	}
	return buf
}

// Critical reports whether c is critical, and returns the span of consecutive critical commits around it. They form a
// chain.
func (g *Graph) Critical(c int) (Span, bool) {
	i := g.criticalAfter(c)
	if i < len(g.critical) && g.critical[i].First <= c {
		return g.critical[i], true
	}
	return Span{}, false
}

// Unsettle makes the commits of a span count as not critical from now on, because a later commit changes their effect.
// Commit s.End must be in the graph.
func (g *Graph) Unsettle(s Span) {
	var kept []Span
	for _, c := range g.critical {
		if before := (Span{c.First, min(c.End, s.First)}); before.Len() > 0 {
			kept = append(kept, before)
		}
		if after := (Span{max(c.First, s.End), c.End}); after.Len() > 0 {
			kept = append(kept, after)
		}
	}
	g.critical = kept
}

// CriticalSpans returns all critical commits as ascending spans with gaps between them. The slice must not be changed.
func (g *Graph) CriticalSpans() []Span { return g.critical }

// Runs yields all commits as chains, each with the parents of its first commit, in the order in which they were given.
func (g *Graph) Runs() iter.Seq2[Span, []int32] {
	return func(yield func(Span, []int32) bool) {
		for i, r := range g.runs {
			if !yield(Span{int(r.first), g.runEnd(i)}, g.runParents(i)) {
				return
			}
		}
	}
}

// Base returns the newest critical commit before c, or -1, and the first one after c, or Len.
func (g *Graph) Base(c int) (before, after int) {
	i := g.criticalAfter(c)
	before, after = -1, g.n
	if i < len(g.critical) {
		after = max(c+1, g.critical[i].First)
		if after == g.critical[i].End {
			after = g.n
			if i+1 < len(g.critical) {
				after = g.critical[i+1].First
			}
		}
		if g.critical[i].First < c {
			return c - 1, after
		}
	}
	if i > 0 {
		before = g.critical[i-1].End - 1
	}
	return before, after
}

// criticalAfter is the index of the first span of critical commits that ends after c.
func (g *Graph) criticalAfter(c int) int {
	return sort.Search(len(g.critical), func(i int) bool { return g.critical[i].End > c })
}

// Chain reports whether each commit after a, up to b, has its predecessor as its only parent.
func (g *Graph) Chain(a, b int) bool { return g.runOf(a) == g.runOf(b) }

// First is the first commit of the longest chain that ends in c and has no gaps in its
// numbers.
func (g *Graph) First(c int) int { return int(g.runs[g.runOf(c)].first) }

// Prefix is the version that holds the first n commits, ascending. It takes time in
// proportion to the runs since the newest critical commit among them.
func (g *Graph) Prefix(n int) []int {
	var version []int
	next := 0
	if before, _ := g.Base(n); before >= 0 {
		run := g.runOf(before)
		version, next = []int{min(n, g.runEnd(run)) - 1}, run+1
	}
	for i := next; i < len(g.runs); i++ {
		first := int(g.runs[i].first)
		if first >= n {
			break
		}
		for _, p := range g.runParents(i) {
			if k, found := slices.BinarySearch(version, int(p)); found {
				version = slices.Delete(version, k, k+1)
			}
		}
		version = append(version, min(n, g.runEnd(i))-1)
	}
	return version
}
