package mesh

import (
	"crypto/subtle"
	"math"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// listMax is the number of documents that are listed in answer to a single digest: 1.5 kB.
const listMax = 64

// A comparison takes one round trip while two peers agree or share few documents. Otherwise a second one splits the
// documents into about √n buckets, and lists those that differ: 5 kB for one difference among 10,000 documents.

// Digests returns the digests of the documents shared with a peer, in n buckets.
func (t *Table) Digests(with commit.Author, n int) []wire.Digest {
	buckets := make([]wire.Digest, n)
	for _, e := range t.common(with) {
		fold(&buckets[e.Key%uint64(n)], e.Print)
	}
	return buckets
}

// Prints returns the prints of the documents shared with a peer, by their keys.
func (t *Table) Prints(with commit.Author) map[uint64]wire.Digest {
	prints := make(map[uint64]wire.Digest)
	for _, e := range t.common(with) {
		prints[e.Key] = e.Print
	}
	return prints
}

func fold(into *wire.Digest, d wire.Digest) { subtle.XORBytes(into[:], into[:], d[:]) }

// Buckets returns the number of buckets for the second round with a peer.
func (t *Table) Buckets(with commit.Author) int {
	n := 0
	for c := range t.circlesOf(with) {
		n += len(c.docs)
	}
	return min(2+int(math.Sqrt(float64(n))), wire.BucketsMax)
}

// Answer lists the documents in buckets that differ from a peer's. It reports false, and lists none, if the peer
// should send more buckets.
func (t *Table) Answer(to commit.Author, theirs []wire.Digest) (c wire.Comparison, ok bool) {
	mine := t.Digests(to, len(theirs))
	for i, d := range mine {
		fold(&c.All, d)
		if d != theirs[i] {
			c.Buckets = append(c.Buckets, i)
		}
	}
	if len(c.Buckets) == 0 {
		return c, true
	}
	for _, e := range t.common(to) {
		if i := e.Key % uint64(len(mine)); mine[i] != theirs[i] && len(c.Summaries) < wire.SummariesMax {
			c.Summaries = append(c.Summaries, e.Summary)
		}
		if len(theirs) == 1 && len(c.Summaries) > listMax {
			return wire.Comparison{All: c.All}, false
		}
	}
	return c, true
}

// Difference is the prints of a document here and at a peer. Theirs is zero if the peer has not listed the document.
type Difference struct{ Mine, Theirs wire.Digest }

// Differences returns the documents that differ at a peer, by its answer to a comparison in n buckets.
func (t *Table) Differences(with commit.Author, n int, c wire.Comparison) map[commit.ID]Difference {
	differs := make(map[uint64]bool, len(c.Buckets))
	for _, i := range c.Buckets {
		differs[uint64(i)] = true
	}
	theirs := make(map[uint64]wire.Digest, len(c.Summaries))
	for _, s := range c.Summaries {
		theirs[s.Key] = s.Print
	}
	list := make(map[commit.ID]Difference)
	for id, e := range t.common(with) {
		if differs[e.Key%uint64(n)] && theirs[e.Key] != e.Print {
			list[id] = Difference{e.Print, theirs[e.Key]}
		}
	}
	return list
}
