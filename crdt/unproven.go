package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// unproven are the newest commits that only such vouch for as turned out to be invalid. They
// have to wait for others.
func (d *Doc) unproven() map[commit.ID]bool {
	g := &d.history.graph
	list := make(map[commit.ID]bool)
	proven := func(n int) bool { return d.signed[d.history.ids[n]] != nil || n == 0 && d.base != nil }
	if !slices.ContainsFunc(g.Heads(), func(n int) bool { return !proven(n) }) {
		return list
	}
	children := make(map[int]int) // that begin a chain and are not on the list
	for _, parents := range g.Runs() {
		for _, p := range parents {
			children[int(p)]++
		}
	}
	var parents []int
	for heads := slices.Clone(g.Heads()); len(heads) > 0; {
		n := heads[len(heads)-1]
		heads = heads[:len(heads)-1]
		if proven(n) {
			continue
		}
		list[d.history.ids[n]] = true
		parents = g.Parents(parents[:0], n)
		for _, p := range parents {
			if !g.Chain(p, n) {
				children[p]--
			}
			// The next in its chain is on the list, or there is none.
			last := p+1 == g.Len() || !g.Chain(p, p+1) || list[d.history.ids[p+1]]
			if last && children[p] == 0 {
				heads = append(heads, p)
			}
		}
	}
	return list
}

// forget drops the signatures of commits on which no commit will be made.
func (d *Doc) forget() {
	heads := d.history.graph.Heads()
	if d.Locked() > 0 {
		heads = slices.Concat(heads, d.history.tips())
	}
	if len(d.signed) > len(heads) {
		signed := make(map[commit.ID]*commit.Signature, len(heads))
		for _, n := range heads {
			id := d.history.ids[n]
			signed[id] = d.signed[id]
		}
		d.signed = signed
	}
}
