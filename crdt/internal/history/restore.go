package history

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Reader reads a snapshot into a history. It keeps its first error, which the caller checks at the end.
type Reader struct {
	*pack.Reader
	History *History
}

// HeaderSize is the size of a snapshot's magic and document ID.
const HeaderSize = magicSize + len(commit.ID{})

// MagicOf returns the magic of a snapshot, or "" if it is too short to be one.
func MagicOf(snapshot []byte) string {
	if len(snapshot) < HeaderSize+crc32.Size {
		return ""
	}
	return string(snapshot[:magicSize])
}

// IsIntact reports whether a snapshot that has a magic has the right checksum.
func IsIntact(snapshot []byte) bool {
	n := len(snapshot) - crc32.Size
	return checksum(snapshot[:n]) == binary.BigEndian.Uint32(snapshot[n:])
}

// NewReader returns a Reader with an empty history, for the sections of a snapshot that has a magic.
func NewReader(snapshot []byte) *Reader {
	sections := snapshot[HeaderSize : len(snapshot)-crc32.Size]
	return &Reader{pack.NewReader(sections), New(commit.ID(snapshot[magicSize:]))}
}

// Commits reads the output of [Writer.Commits]. outset is nil unless the history is compacted.
func (r *Reader) Commits(outset *Outset) {
	r.History.outset = outset
	r.commits()
	r.authors()
}

func (r *Reader) commits() {
	h := r.History
	n := r.Count(len(commit.ID{}))
	ids := r.Bytes(n * len(commit.ID{}))
	h.IDs = make([]commit.ID, n)
	h.Gens = make([]uint32, 0, n)
	for i := range h.IDs {
		copy(h.IDs[i][:], ids[i*len(commit.ID{}):])
	}

	// The graph is stored as chains, of which only the first commit lists parents. Generations are not stored: they
	// follow from the parents', or from the base's.
	var parents []int
	for range r.Count(2) {
		first := h.Graph.Len()
		size := r.UpTo(n - first)
		parents = parents[:0]
		gen := uint32(0)
		if first == 0 && h.Compacted() {
			gen = h.outset.Gen - 1
		}
		for range r.Count(1) {
			p := first - r.UpTo(first)
			unsorted := len(parents) > 0 && p <= parents[len(parents)-1]
			if unsorted || p == first {
				r.Fail("parent %d of %d", p, first)
				return
			}
			gen = max(gen, h.Gens[p])
			parents = append(parents, p)
		}
		// The first chain has no parents, and every other one has some.
		if size == 0 || (len(parents) == 0) != (first == 0) || len(parents) > commit.ParentsMax {
			r.Fail("%d commits after %d parents", size, len(parents))
			return
		}
		h.Graph.AddChain(size, parents...)
		for range size {
			gen++
			h.Gens = append(h.Gens, gen)
		}
	}

	if h.Graph.Len() != n {
		r.Fail("%d commits of %d", h.Graph.Len(), n)
	}
}

// authors reads a snapshot's list of authors, and then the author of each commit, which is stored as runs of
// consecutive commits. It also notes each author's last commit.
func (r *Reader) authors() {
	h := r.History
	for range r.Count(len(commit.Author{})) {
		a := commit.Author(r.Bytes(len(commit.Author{})))
		h.known[a] = int32(len(h.authors))
		h.authors = append(h.authors, a)
		h.last = append(h.last, -1)
	}
	if len(h.known) != len(h.authors) {
		r.Fail("duplicate author")
	}
	h.author = make([]int32, 0, h.Graph.Len())
	for left := h.Graph.Len(); left > 0 && r.Err() == nil; left = h.Graph.Len() - len(h.author) {
		a, n := r.UpTo(len(h.authors)-1), r.UpTo(left)
		if n == 0 {
			r.Fail("no commits")
		}
		for range n {
			h.author = append(h.author, int32(a))
		}
		if r.Err() == nil {
			h.last[a] = len(h.author) - 1
		}
	}
}

// Commit reads the number of a commit.
func (r *Reader) Commit() int { return r.UpTo(r.History.Graph.Len() - 1) }

// After reads a commit's number, encoded as its distance from commit c.
func (r *Reader) After(c int) int {
	return c + r.UpTo(r.History.Graph.Len()-1-c)
}

// Undos reads the output of [Writer.Undos].
func (r *Reader) Undos() {
	at := 0
	for range r.Count(3) {
		at = r.After(at)
		targets := []int{}
		for range r.Count(1) {
			targets = append(targets, r.UpTo(at))
		}
		r.History.Undos[at] = targets
	}
}
