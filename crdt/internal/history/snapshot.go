package history

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// All layers write their sections of a snapshot through one Writer, and read them through one Reader. Package core has
// the layout.

// magicSize is the size of the string that begins a snapshot, and tells its version.
const magicSize = 5

// checksum is CRC-32C, which processors compute in hardware.
func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Writer writes a snapshot. It numbers the commits in an order on which all replicas agree.
type Writer struct {
	Data   []byte
	Order  []int        // the commits
	Number []int32      // the place of each in the order
	Graph  causal.Graph // by those places; Commits fills it

	history *History
}

// NewWriter returns a Writer for the sealed commits of a history.
func NewWriter(h *History) *Writer {
	w := &Writer{history: h, Order: h.Sorted([]causal.Span{{End: h.Graph.Len()}})}
	w.Number = make([]int32, len(w.Order))
	for i, n := range w.Order {
		w.Number[n] = int32(i)
	}
	return w
}

// Begin writes the magic and the document's ID.
func (w *Writer) Begin(magic string) { w.Data = append([]byte(magic), w.history.Doc[:]...) }

// Finish returns the snapshot with its checksum.
func (w *Writer) Finish() []byte { return binary.BigEndian.AppendUint32(w.Data, checksum(w.Data)) }

// Uint writes a varint.
func (w *Writer) Uint(n int) { w.Data = pack.AppendUint(w.Data, n) }

// Commits writes the commits without their content:
//
//	ids      how many commits; 32 bytes of each
//	runs     how many chains; of each: commits, parents of the first, of each how far back
//	authors  how many; 32 bytes of each
//	by       runs of commits by one author: author, commits
func (w *Writer) Commits() {
	h := w.history
	w.Uint(len(w.Order))
	for _, n := range w.Order {
		w.Data = append(w.Data, h.IDs[n][:]...)
	}

	// Rebuild the graph with the numbers of the snapshot, and write it as chains.
	var parents []int
	for _, n := range w.Order {
		parents = h.Graph.Parents(parents[:0], n)
		for i, p := range parents {
			parents[i] = int(w.Number[p])
		}
		slices.Sort(parents)
		w.Graph.Add(parents...)
	}

	runs := 0
	for range w.Graph.Runs() {
		runs++
	}
	w.Uint(runs)
	for s, parents := range w.Graph.Runs() {
		w.Uint(s.Len())
		w.Uint(len(parents))
		for _, p := range parents {
			w.Uint(s.First - int(p))
		}
	}

	// Authors are numbered by first appearance, since the history's own numbers depend on the order of arrival.
	known := make(map[int32]int)
	var authors []int32
	for _, n := range w.Order {
		a := h.author[n]
		if _, ok := known[a]; !ok {
			known[a] = len(authors)
			authors = append(authors, a)
		}
	}
	w.Uint(len(authors))
	for _, a := range authors {
		w.Data = append(w.Data, h.authors[a][:]...)
	}

	for i := 0; i < len(w.Order); {
		a, first := h.author[w.Order[i]], i
		for i < len(w.Order) && h.author[w.Order[i]] == a {
			i++
		}
		w.Uint(known[a])
		w.Uint(i - first)
	}
}

// Undos writes the links from undos to their targets: how many; of each: commits since the one before it, how many it
// undoes, those.
func (w *Writer) Undos() {
	w.Uint(len(w.history.Undos))
	last := 0
	for i, n := range w.Order {
		targets, ok := w.history.Undos[n]
		if !ok {
			continue
		}
		w.Uint(i - last)
		last = i
		w.Uint(len(targets))
		for _, t := range targets {
			w.Uint(int(w.Number[t]))
		}
	}
}
