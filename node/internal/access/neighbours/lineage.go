package neighbours

import (
	"iter"
	"slices"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// A peer that knows the CID of a public node can fetch the node, and read its links. So one proof serves for a whole DAG.
// It does not work upwards or sideways: a peer that knows one file learns nothing of its folder.

const (
	// linksMax is how many blocks have their parents remembered, and nodesMax how many nodes are not read again. A reader
	// needs only those between its root and its read-ahead, which each use renews.
	linksMax = 1 << 15
	nodesMax = 1 << 10
	// ancestorsMax is how many blocks above one are looked at.
	ancestorsMax = 128
)

// lineage remembers which public nodes link to the blocks that fetches are likely to ask for.
type lineage struct {
	idOf    func(cid.Cid) blockID
	parents recent[[2]cid.Cid] // the latest first
	read    recent[uint64]     // the value of added when a node's links were added
	added   uint64             // links, ever
}

func newLineage(idOf func(cid.Cid) blockID) lineage {
	parents, _ := simplelru.NewLRU[blockID, [2]cid.Cid](linksMax, nil) // the sizes are positive
	read, _ := simplelru.NewLRU[blockID, uint64](nodesMax, nil)
	return lineage{idOf: idOf, parents: parents, read: read}
}

// from yields c and the blocks above it, the nearest first.
func (l *lineage) from(c cid.Cid) iter.Seq2[blockID, cid.Cid] {
	return func(yield func(blockID, cid.Cid) bool) {
		line := []cid.Cid{c}
		for i := 0; i < len(line); i++ {
			id := l.idOf(line[i])
			parents, _ := l.parents.Get(id)
			if !yield(id, line[i]) {
				return
			}
			for _, p := range parents {
				if p.Defined() && len(line) <= ancestorsMax && !slices.Contains(line, p) {
					line = append(line, p)
				}
			}
		}
	}
}

// isFresh reports whether a node's links were added so recently that they must still be there.
func (l *lineage) isFresh(node cid.Cid) bool {
	at, ok := l.read.Get(l.idOf(node))
	return ok && l.added-at < linksMax/2
}

// add notes the links of a node. It renews the way up from the node, which a long read must not lose.
func (l *lineage) add(node cid.Cid, links []cid.Cid) {
	l.read.Add(l.idOf(node), l.added)
	l.added += uint64(len(links))
	for _, c := range links {
		id := l.idOf(c)
		if before, _ := l.parents.Get(id); before[0] != node {
			l.parents.Add(id, [2]cid.Cid{node, before[0]})
		}
	}
	for range l.from(node) {
	}
}

// Read notes a block that a fetch has read, from the store or the network.
func (s *Screen) Read(b block.Block) {
	if s == nil || b.Cid().Type() == cid.Raw {
		return
	}
	s.mu.Lock()
	fresh := s.lineage.isFresh(b.Cid())
	s.mu.Unlock()
	if fresh {
		return
	}

	links := s.o.PublicLinks(b)
	if len(links) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lineage.add(b.Cid(), links)
}
