package history

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// A commit names its parents, and some older commits on its longest chain: its refs. A compacted history must
// therefore remember a few of the commits that it has dropped.

// Outset is all that later commits need of the history up to a horizon.
type Outset struct {
	Gen uint32 // of the horizon
	// spine holds, for each of 8, 16, 32, … up to Gen, the newest commit on the longest chain whose gen is a multiple of
	// it: see commit.Refs.
	spine []commit.ID
}

// AtHorizon returns a compacted history, whose only commit is the horizon.
func AtHorizon(doc, at commit.ID, author commit.Author, outset *Outset) *History {
	h := New(doc)
	h.outset = outset
	h.Add(at, author, nil)
	h.Gens[0] = outset.Gen
	return h
}

// Compacted reports whether commit 0 is a horizon whose ancestors were dropped.
func (h *History) Compacted() bool { return h.outset != nil }

// IsDropped reports whether a generation is that of the horizon of a compacted history, or an earlier one.
func (h *History) IsDropped(gen uint64) bool { return h.outset != nil && gen <= uint64(h.outset.Gen) }

// OutsetAt returns the outset of a history that is compacted at commit n.
func (h *History) OutsetAt(n int) *Outset {
	var spine []commit.ID
	gen := h.Gens[n]
	for back := uint32(commit.RefsEvery); back <= gen; back *= 2 {
		at, id := h.back(n, gen/back*back)
		if at >= 0 {
			n = at
		}
		spine = append(spine, id)
	}
	return &Outset{gen, spine}
}

// Append appends the gen as a varint, and 32 bytes of each commit of the spine.
func (o *Outset) Append(b []byte) []byte {
	b = pack.AppendUint(b, int(o.Gen))
	for _, id := range o.spine {
		b = append(b, id[:]...)
	}
	return b
}

// ReadOutset reads the output of Append.
func ReadOutset(r *pack.Reader) *Outset {
	o := new(Outset)
	o.Gen = uint32(r.UpTo(1<<31 - 1))
	for back := uint64(commit.RefsEvery); back <= uint64(o.Gen); back *= 2 {
		if id := r.Bytes(len(commit.ID{})); r.Err() == nil {
			o.spine = append(o.spine, commit.ID(id))
		}
	}
	return o
}

// MainParent returns the parent on the longest chain, or -1.
func (h *History) MainParent(parents []int) int {
	best := -1
	for _, p := range parents {
		switch {
		case best < 0, h.Gens[p] > h.Gens[best]:
			best = p
		case h.Gens[p] == h.Gens[best] && h.IDs[p].Compare(h.IDs[best]) < 0:
			best = p
		}
	}
	return best
}

// Refs returns the IDs that a commit with these parents must refer to: see commit.Refs.
func (h *History) Refs(parents []int) []commit.ID {
	at := h.MainParent(parents)
	if at < 0 {
		return nil
	}
	gen := h.Gens[at] + 1
	var refs []commit.ID
	for _, back := range commit.Refs(uint64(gen)) {
		n, id := h.back(at, gen-uint32(back))
		if n >= 0 {
			at = n
		}
		refs = append(refs, id)
	}
	return refs
}

// back returns the commit with this gen on the longest chain that ends at n. If it precedes the
// base, only its ID is known and at is -1.
func (h *History) back(n int, gen uint32) (at int, id commit.ID) {
	if h.Compacted() && gen < h.Gens[0] {
		for i, back := 0, uint32(commit.RefsEvery); i < len(h.outset.spine); i, back = i+1, 2*back {
			if h.outset.Gen/back*back == gen {
				return -1, h.outset.spine[i]
			}
		}
		panic("crdt: a ref that no commit can have")
	}
	for first := h.Graph.First(n); h.Gens[first] > gen; first = h.Graph.First(n) {
		n = h.MainParent(h.Graph.Parents(nil, first))
	}
	n -= int(h.Gens[n] - gen)
	return n, h.IDs[n]
}

// Link gives a new commit its place in the graph: its gen, refs and parents. signatureOf returns the signature that it
// carries of a parent, or nil.
func (h *History) Link(c *commit.Commit, parents []int, signatureOf func(parent int) *commit.Signature) {
	c.Gen = uint64(h.Gens[h.MainParent(parents)]) + 1
	c.Refs = h.Refs(parents)
	c.Parents = make([]commit.Parent, len(parents))
	for i, n := range h.ByID(parents) {
		c.Parents[i] = commit.Parent{ID: h.IDs[n], Signature: signatureOf(n)}
	}
}
