package crdt

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// A snapshot holds the state of a document and the metadata for applying more commits, but not the commits. It refers
// to commits by their position in an order on which all replicas agree. Numbers are unsigned varints unless noted:
//
//	magic     5 bytes
//	document  32 bytes
//	base      length, the base with which the history begins; or 0 if it is no other snapshot
//	genesis   length, the first commit, of a base; or 0. Then its gen, and 32 bytes of each of its
//	          spine
//	ids       how many commits; 32 bytes of each
//	runs      how many chains; of each: commits, parents of the first, of each how far back
//	authors   how many; 32 bytes of each
//	by        runs of commits by one author: author, commits
//	grants    how many; of each: commits since the grant before it, index, role, 32 bytes
//	horizon   0, or 1 more than the commit
//	proposed  how many horizons, that in effect included; of each: commit that names it, commit, 32 bytes, 64 bytes
//	undos     how many; of each: commits since the one before it, how many it undoes, those
//
// \troot      the map's content: how many objects; of each: length of the key, key, kind, dots
// \t          that made it, content
//
//	checksum  4 bytes: CRC-32C of all before
//
//	dots      how many; of each: commit, and of counters the zigzag delta, of registers and
//	          sets the value
//	content   of a map: as root; of counters and registers: dots; of a set: how many elements,
//	          of each its value and dots; of a text: the sequence, length, UTF-8; of a list: the
//	          sequence, how many values, those. A value is its length and its bytes
//
// Objects, elements and dots are in ascending order.
const magic = "crdt\x02"

// checksum is CRC-32C, which processors compute in hardware.
func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Snapshot encodes the document for [Restore]. The same commits give the same bytes in any
// order, so a snapshot's hash identifies a version. It includes the heads but not their
// signatures. Edits must be sealed.
func (d *Doc) Snapshot() ([]byte, error) {
	if err := d.checkSealed("snapshot of"); err != nil {
		return nil, err
	}
	h := d.history
	order := h.graph.Sorted([]causal.Span{{End: h.graph.Len()}}, func(a, b int) bool { return h.ids[a].Compare(h.ids[b]) < 0 })
	w := &writer{history: h, number: make([]int32, len(order)), order: order}
	for i, n := range order {
		w.number[n] = int32(i)
	}
	w.b = []byte(magic)
	if d.Private() {
		w.b = []byte(privateMagic)
	}
	w.b = append(w.b, d.id[:]...)
	w.header(d)
	w.commits()
	w.grants()
	w.horizons()
	w.undos()
	if d.Private() {
		w.private(d)
	}
	w.mapping(d.root.content.(*mapping))
	return binary.BigEndian.AppendUint32(w.b, checksum(w.b)), nil
}

// writer writes a snapshot.
type writer struct {
	b       []byte
	history *history
	order   []int   // commits
	number  []int32 // the place of each in the order
	graph   causal.Graph
}

func (w *writer) uint(n int) { w.b = pack.AppendUint(w.b, n) }

func (w *writer) commits() {
	h := w.history
	w.uint(len(w.order))
	for _, n := range w.order {
		w.b = append(w.b, h.ids[n][:]...)
	}

	// Rebuild the graph with the numbers of the snapshot, and write it as chains.
	var parents []int
	for _, n := range w.order {
		parents = h.graph.Parents(parents[:0], n)
		for i, p := range parents {
			parents[i] = int(w.number[p])
		}
		slices.Sort(parents)
		w.graph.Add(parents...)
	}

	runs := 0
	for range w.graph.Runs() {
		runs++
	}
	w.uint(runs)
	for s, parents := range w.graph.Runs() {
		w.uint(s.Len())
		w.uint(len(parents))
		for _, p := range parents {
			w.uint(s.First - int(p))
		}
	}

	// Authors are numbered by first appearance, since the history's own numbers depend on the order of arrival.
	known := make(map[int32]int)
	var authors []int32
	for _, n := range w.order {
		a := h.author[n]
		if _, ok := known[a]; !ok {
			known[a] = len(authors)
			authors = append(authors, a)
		}
	}
	w.uint(len(authors))
	for _, a := range authors {
		w.b = append(w.b, h.authors[a][:]...)
	}

	for i := 0; i < len(w.order); {
		a, first := h.author[w.order[i]], i
		for i < len(w.order) && h.author[w.order[i]] == a {
			i++
		}
		w.uint(known[a])
		w.uint(i - first)
	}
}

func (w *writer) grants() {
	var list []grant
	for _, grants := range w.history.grants {
		for _, g := range grants {
			g.commit = int(w.number[g.commit])
			list = append(list, g)
		}
	}
	slices.SortFunc(list, grant.compare)
	w.uint(len(list))
	last := 0
	for _, g := range list {
		w.uint(g.commit - last)
		w.uint(g.index + 1)
		w.b = append(append(w.b, byte(g.role)), g.author[:]...)
		last = g.commit
	}
}

func (w *writer) horizons() {
	h := w.history
	if h.horizons.Current() < 0 {
		w.uint(0)
	} else {
		w.uint(int(w.number[h.horizons.Current()]) + 1)
	}
	list := h.horizons.Save()
	slices.SortStableFunc(list, func(a, b horizon.Proposal) int { return int(w.number[a.By] - w.number[b.By]) })
	w.uint(len(list))
	for _, z := range list {
		w.uint(int(w.number[z.By]))
		w.uint(int(w.number[z.At]))
		w.b = append(append(w.b, z.Digest[:]...), z.Signature[:]...)
	}
}

func (w *writer) undos() {
	w.uint(len(w.history.undos))
	last := 0
	for i, n := range w.order {
		targets, ok := w.history.undos[n]
		if !ok {
			continue
		}
		w.uint(i - last)
		last = i
		w.uint(len(targets))
		for _, t := range targets {
			w.uint(int(w.number[t]))
		}
	}
}

// dots writes dots. also, unless it is nil, writes the rest of each.
func (w *writer) dots(dots []dot, also func(dot)) {
	w.uint(len(dots))
	if len(dots) > 1 {
		dots = slices.SortedStableFunc(slices.Values(dots), func(x, y dot) int { return int(w.number[x.commit]) - int(w.number[y.commit]) })
	}
	for _, d := range dots {
		w.uint(int(w.number[d.commit]))
		if also != nil {
			also(d)
		}
	}
}

// compare orders grants by when they were made.
func (g grant) compare(o grant) int {
	return cmp.Or(cmp.Compare(g.commit, o.commit), cmp.Compare(g.index, o.index), slices.Compare(g.author[:], o.author[:]))
}
