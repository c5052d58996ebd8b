package causal

import "slices"

// Order returns the commits from first to end-1, parents before children. The commits of a branch stay together, so a
// replay in this order seldom jumps between distant versions.
func (g *Graph) Order(first, end int) []Span {
	if first >= end {
		return nil
	}
	base := g.runOf(first)
	if g.runEnd(base) >= end {
		return []Span{{first, end}}
	}
	runs := g.runOf(end-1) - base + 1
	t := newTopoSort(runs)
	for i := runs - 1; i >= 0; i-- {
		for _, p := range g.runParents(base + i) {
			if int(p) >= first {
				t.link(g.runOf(int(p))-base, i)
			}
		}
		t.offer(i)
	}
	var order []Span
	for len(t.ready) > 0 {
		i := t.pop()
		s := Span{max(first, int(g.runs[base+i].first)), min(end, g.runEnd(base+i))}
		if k := len(order) - 1; k >= 0 && order[k].End == s.First && len(g.runParents(base+i)) == 1 && int(g.runParents(base + i)[0]) == order[k].End-1 {
			order[k].End = s.End
		} else {
			order = append(order, s)
		}
	}
	return order
}

// Sorted returns the commits of some spans, parents before children. The order depends on the graph and on less, and
// not on the commits' numbers. It is depth first, the least child first, so a branch stays together, as in Order.
func (g *Graph) Sorted(spans []Span, less func(a, b int) bool) []int {
	var commits, parents []int
	index := make(map[int]int32) // in commits
	for _, span := range spans {
		for c := span.First; c < span.End; c++ {
			index[c] = int32(len(commits))
			commits = append(commits, c)
		}
	}

	// Parents outside the spans impose no order.
	t := newTopoSort(len(commits))
	for i, c := range commits {
		parents = g.Parents(parents[:0], c)
		for _, p := range parents {
			if parent, ok := index[p]; ok {
				t.link(int(parent), i)
			}
		}
		t.offer(i)
	}

	// The ready commits form a stack. Sorting only those that each step has pushed keeps the order depth first.
	leastLast := func(a, b int) int {
		if less(commits[a], commits[b]) {
			return 1
		}
		return -1
	}
	slices.SortFunc(t.ready, leastLast)
	sorted := make([]int, 0, len(commits))
	for len(t.ready) > 0 {
		others := len(t.ready) - 1
		sorted = append(sorted, commits[t.pop()])
		slices.SortFunc(t.ready[others:], leastLast)
	}
	return sorted
}

// topoSort is Kahn's topological sort of the nodes 0 to n-1. Its stack makes it depth first.
type topoSort struct {
	waiting  []int32 // by node, the number of parents that are still to come
	newest   []int32 // by node, the first of its edges in children, or -1
	children []edge
	ready    []int // a stack
}

type edge struct{ child, next int32 }

func newTopoSort(n int) topoSort {
	return topoSort{waiting: make([]int32, n), newest: slices.Repeat([]int32{-1}, n)}
}

func (t *topoSort) link(parent, child int) {
	t.children = append(t.children, edge{int32(child), t.newest[parent]})
	t.newest[parent] = int32(len(t.children) - 1)
	t.waiting[child]++
}

// offer pushes a node unless it waits for a parent.
func (t *topoSort) offer(node int) {
	if t.waiting[node] == 0 {
		t.ready = append(t.ready, node)
	}
}

// pop returns the next node, and pushes the children that have waited only for it.
func (t *topoSort) pop() int {
	node := t.ready[len(t.ready)-1]
	t.ready = t.ready[:len(t.ready)-1]
	for e := t.newest[node]; e >= 0; e = t.children[e].next {
		child := int(t.children[e].child)
		t.waiting[child]--
		t.offer(child)
	}
	return node
}
