package version2

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

func (p *Rules) Voids() bool { return p.now().Revokes() }

// Void returns the commits of a version that have no effect in it, ascending.
func (p *Rules) Void(version []int) []int { return p.within(version, p.Unrepeated(version)) }

// within returns those of some void commits that a version has, and those that its horizons keep void.
func (p *Rules) within(version, void []int) []int {
	void = slices.DeleteFunc(slices.Clone(void), func(n int) bool { return !p.history.Graph.Contains(version, n) })
	if more := p.frozen(version, void); len(more) > 0 {
		void = slices.Compact(slices.Sorted(slices.Values(append(void, more...))))
	}
	return void
}

func (p *Rules) IsVoid(version []int, n int) bool {
	void := p.Unrepeated(version)
	return history.Has(void, n) || slices.Contains(p.frozen(version, void), n)
}

func (p *Rules) VoidGiven(n int) []int {
	version := []int{n}
	void := p.Unrepeated(version)
	return slices.Sorted(slices.Values(slices.Concat(void, p.frozen(version, void))))
}

// voidIn returns all commits that a view makes void, be they in its version or not. The slice must not be changed.
func (p *Rules) voidIn(v *view) []int {
	if !v.Revokes() {
		return nil
	}
	h := p.history
	writes := make(map[int32]bool) // by author
	for ; v.scanned < h.Graph.Len(); v.scanned++ {
		n := v.scanned
		a := h.AuthorNumber(n)
		if _, ok := writes[a]; !ok {
			writes[a] = v.Role(h.AuthorOf(n)) >= commit.Write
		}
		if !writes[a] && !v.Keeps(h.AuthorOf(n), p.inCut(n)) {
			v.void = append(v.void, n)
		}
	}
	return v.void
}

// inCut returns a function that reports whether a revocation keeps commit n.
func (p *Rules) inCut(n int) func(revocation int) bool {
	return func(revocation int) bool { return p.history.Graph.Contains(p.amendments[revocation].cut, n) }
}

// unsettle handles an amendment that may change the validity of its own ancestors: a revocation with an earlier cut,
// or a grant to a device that has void commits. Texts and lists assume that the past of a critical commit is final,
// so the commits in between stop counting as critical.
func (p *Rules) unsettle(n int, parents, cut []int, grants []commit.Grant) {
	first := n
	uncut, _ := p.history.Graph.Diff(parents, cut)
	for _, s := range uncut {
		first = min(first, s.First)
	}
	for _, g := range grants {
		if g.Role < commit.Write || !p.granted[g.Card.Device] {
			continue
		}
		void := p.within(parents, p.voidIn(p.viewAt(parents))) // a horizon or a repeat decides only until it is cancelled
		if i := slices.IndexFunc(void, func(c int) bool { return p.history.AuthorOf(c) == g.Card.Device }); i >= 0 {
			first = min(first, void[i])
		}
	}
	p.unsettleFrom(first, n)
}

// unsettleFrom stops the commits from first up to n, but not n itself, counting as critical.
func (p *Rules) unsettleFrom(first, n int) {
	if first < n {
		span := causal.Span{First: first, End: n}
		p.history.Graph.Unsettle(span)
		p.unsettled = append(p.unsettled, span)
	}
}
