package history

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Signatures holds the verified signatures of the commits on which new ones may be made. It outlasts a History.
type Signatures struct {
	byID map[commit.ID]*commit.Signature
}

// Of returns the signature of a commit, or nil.
func (s *Signatures) Of(id commit.ID) *commit.Signature { return s.byID[id] }

// Put keeps a signature, unless it is nil.
func (s *Signatures) Put(id commit.ID, signature *commit.Signature) {
	if signature == nil {
		return
	}
	if s.byID == nil {
		s.byID = make(map[commit.ID]*commit.Signature)
	}
	s.byID[id] = signature
}

// Keep drops the signatures of all commits but these.
func (s *Signatures) Keep(h *History, heads []int) {
	if len(s.byID) <= len(heads) {
		return
	}
	kept := make(map[commit.ID]*commit.Signature, len(heads))
	for _, n := range heads {
		kept[h.IDs[n]] = s.byID[h.IDs[n]]
	}
	s.byID = kept
}

// Unproven returns the applied commits whose only proof was a descendant that turned out to be invalid. They must wait
// for another signed descendant.
func (s *Signatures) Unproven(h *History) map[commit.ID]bool {
	g := &h.Graph
	list := make(map[commit.ID]bool)
	proven := func(n int) bool {
		isBase := n == 0 && h.Compacted()
		return s.byID[h.IDs[n]] != nil || isBase
	}
	if !slices.ContainsFunc(g.Heads(), func(n int) bool { return !proven(n) }) {
		return list
	}

	// Peel unsigned heads off the graph. A parent whose children are all gone becomes a head, and is examined in its
	// turn.
	children := make(map[int]int) // by commit: its children that begin a chain and are not on the list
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
		list[h.IDs[n]] = true
		parents = g.Parents(parents[:0], n)
		for _, p := range parents {
			if !g.Chain(p, n) {
				children[p]--
			}
			// The next in its chain is on the list, or there is none.
			last := p+1 == g.Len() || !g.Chain(p, p+1) || list[h.IDs[p+1]]
			if last && children[p] == 0 {
				heads = append(heads, p)
			}
		}
	}
	return list
}
