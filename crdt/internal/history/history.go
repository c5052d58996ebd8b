// Package history holds the commits of a document without their content: the graph, the authors, the signatures that
// prove them, and the commits that wait for a parent or a signature. It knows no values, roles or keys.
//
// A [History] numbers commits in the order of their arrival, parents first. The numbers differ between replicas, and
// change when a history is built again, so only IDs may decide anything.
//
// Read history.go first. waiting.go and signatures.go decide when a commit may enter, and snapshot.go stores the graph.
//
// Invariant: every commit in a History is authentic. A chain of signatures leads to it from a signed head, through the
// parent signatures that commits carry.
package history

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// The errors of this layer, which package crdt documents.
var (
	ErrOpen          = errors.New("edits are not sealed")
	ErrMissing       = errors.New("commits are missing")
	ErrSnapshot      = errors.New("invalid snapshot")
	ErrBeforeHorizon = errors.New("before the horizon")
	ErrInvalid       = errors.New("invalid commit")
)

// History is the applied commits of a document. Other packages read its exported fields, and never write them.
type History struct {
	Doc   commit.ID
	Graph causal.Graph
	IDs   []commit.ID   // zero for the open commit
	Gens  []uint32      // of each commit
	Undos map[int][]int // the commits that each commit undoes, all by the same author

	index   map[commit.ID]int // the numbers of the commits that are indexed so far
	indexed int               // the number of those commits
	author  []int32           // of each commit
	last    []int             // commit of each author
	authors []commit.Author
	known   map[commit.Author]int32
	open    bool    // the newest commit still takes edits
	outset  *Outset // of commit 0 if its ancestors were dropped, or else nil
}

// New returns the empty history of a document.
func New(doc commit.ID) *History {
	return &History{
		Doc:   doc,
		Undos: make(map[int][]int),
		index: make(map[commit.ID]int),
		known: make(map[commit.Author]int32),
	}
}

// Add adds a commit, and returns its number.
func (h *History) Add(id commit.ID, author commit.Author, parents []int) int {
	n := h.add(author, parents)
	h.SetID(n, id)
	return n
}

// Open adds a commit that still takes edits, and returns its number. It has no ID until SetID, and no other commit may
// be added until Close.
func (h *History) Open(author commit.Author, parents []int) int {
	h.open = true
	return h.add(author, parents)
}

// Close ends the open commit.
func (h *History) Close() { h.open = false }

// IsOpen reports whether the newest commit still takes edits.
func (h *History) IsOpen() bool { return h.open }

// CheckSealed refuses an action, such as "compact", while a commit is open.
func (h *History) CheckSealed(action string) error {
	if h.open {
		return fmt.Errorf("%s %s: %w", action, h.Doc, ErrOpen)
	}
	return nil
}

func (h *History) add(author commit.Author, parents []int) int {
	gen := uint32(0)
	for _, p := range parents {
		gen = max(gen, h.Gens[p])
	}
	a, ok := h.known[author]
	if !ok {
		a = int32(len(h.authors))
		h.known[author] = a
		h.authors = append(h.authors, author)
		h.last = append(h.last, -1)
	}
	h.IDs = append(h.IDs, commit.ID{})
	h.Gens = append(h.Gens, gen+1)
	h.author = append(h.author, a)
	n := h.Graph.Add(parents...)
	h.last[a] = n
	return n
}

// SetID sets the ID of commit n.
func (h *History) SetID(n int, id commit.ID) {
	h.IDs[n] = id
	h.index[id] = n
	if h.indexed == n {
		h.indexed++
	}
}

// Count returns the number of commits without the open one. It includes the horizon of a compacted history.
func (h *History) Count() int {
	if h.open {
		return h.Graph.Len() - 1
	}
	return h.Graph.Len()
}

// Number returns the number of a commit. A restored history is indexed on the first call.
func (h *History) Number(id commit.ID) (n int, ok bool) {
	if h.indexed == 0 && len(h.IDs) > 0 {
		h.index = make(map[commit.ID]int, len(h.IDs))
	}
	for ; h.indexed < len(h.IDs); h.indexed++ {
		if id := h.IDs[h.indexed]; id != (commit.ID{}) {
			h.index[id] = h.indexed
		}
	}
	n, ok = h.index[id]
	return n, ok
}

// Has reports whether a commit was added.
func (h *History) Has(id commit.ID) bool {
	_, ok := h.Number(id)
	return ok
}

// Numbered returns the numbers of commits, ascending. ok is false if one is unknown.
func (h *History) Numbered(ids []commit.ID) (version []int, ok bool) {
	for _, id := range ids {
		n, ok := h.Number(id)
		if !ok {
			return nil, false
		}
		version = append(version, n)
	}
	slices.Sort(version)
	return version, true
}

// Version is Numbered with an error for an unknown commit.
func (h *History) Version(ids []commit.ID) ([]int, error) {
	version, ok := h.Numbered(ids)
	if !ok && h.Compacted() {
		return nil, fmt.Errorf("%w, or %w", ErrMissing, ErrBeforeHorizon)
	}
	if !ok {
		return nil, ErrMissing
	}
	return version, nil
}

// Known returns the numbers of those commits that were added, ascending.
func (h *History) Known(ids []commit.ID) []int {
	var version []int
	for _, id := range ids {
		if n, ok := h.Number(id); ok {
			version = append(version, n)
		}
	}
	slices.Sort(version)
	return slices.Compact(version)
}

// Named returns the IDs of commits.
func (h *History) Named(commits []int) (ids []commit.ID) {
	for _, n := range commits {
		ids = append(ids, h.IDs[n])
	}
	return ids
}

// ByID sorts commits by their IDs.
func (h *History) ByID(commits []int) []int {
	return slices.SortedFunc(slices.Values(commits), func(a, b int) int { return h.IDs[a].Compare(h.IDs[b]) })
}

// Parents returns the numbers of a commit's parents, ascending. All must be applied.
func (h *History) Parents(c *commit.Commit) []int {
	parents := make([]int, len(c.Parents))
	for i, p := range c.Parents {
		parents[i], _ = h.Number(p.ID)
	}
	slices.Sort(parents)
	return parents
}

// Unseen returns the commits of a version that are not ancestors of a commit with these parents.
func (h *History) Unseen(version, parents []int) []causal.Span {
	unseen, _ := h.Graph.Diff(version, parents)
	return unseen
}

// UnseenCommits lists the commits in the spans of Unseen.
func (h *History) UnseenCommits(version, parents []int) (commits []int) {
	for _, s := range h.Unseen(version, parents) {
		for n := s.First; n < s.End; n++ {
			commits = append(commits, n)
		}
	}
	return commits
}

// MissedBy returns the wanted ones among the earlier commits that any of the late ones had not seen, ascending.
func (h *History) MissedBy(late []int, wanted func(n int) bool) (missed []int) {
	for _, n := range late {
		parents := h.Graph.Parents(nil, n)
		if len(parents) == 0 || slices.Max(parents) >= late[0] {
			continue // it has seen all that its parent has
		}
		for _, s := range h.Unseen(h.Graph.Prefix(late[0]), parents) {
			for u := s.First; u < s.End; u++ {
				if wanted(u) {
					missed = append(missed, u)
				}
			}
		}
	}
	slices.Sort(missed)
	return slices.Compact(missed)
}

// UnseenFrom yields the commits from first on, each with the earlier commits that are not its ancestors. A replay
// applies them in this order.
func (h *History) UnseenFrom(first int, wanted func(n int) bool) iter.Seq2[int, []causal.Span] {
	return func(yield func(int, []causal.Span) bool) {
		heads := h.Graph.Prefix(first) // of the commits before n
		for n := first; n < h.Graph.Len(); n++ {
			parents := h.Graph.Parents(nil, n)
			if wanted(n) && !yield(n, h.Unseen(heads, parents)) {
				return
			}
			heads = slices.DeleteFunc(heads, func(p int) bool { return slices.Contains(parents, p) })
			heads = append(heads, n)
		}
	}
}

// Sorted returns the commits in some spans in an order on which all replicas agree: parents before children, one
// branch at a time.
func (h *History) Sorted(spans []causal.Span) []int {
	return h.Graph.Sorted(spans, func(a, b int) bool { return h.IDs[a].Compare(h.IDs[b]) < 0 })
}

// NoteUndos records the commits that commit n undoes.
func (h *History) NoteUndos(n int, ops *commit.Ops) {
	for _, op := range ops.Document {
		if op.Code == commit.OpUndo {
			h.NoteUndo(n, commit.ID(op.Data))
		}
	}
}

// NoteUndo notes that commit n undoes one with this ID, if that is an older one by the same author, or
// one before the base.
func (h *History) NoteUndo(n int, id commit.ID) {
	t, ok := h.Number(id)
	if ok && t != n && h.author[t] == h.author[n] && h.Graph.Contains([]int{n}, t) {
		h.Undos[n] = append(h.Undos[n], t)
	} else if !ok && h.Compacted() && h.Undos[n] == nil {
		h.Undos[n] = []int{}
	}
}

// Has reports whether an ascending list of commits has commit n.
func Has(commits []int, n int) bool {
	_, found := slices.BinarySearch(commits, n)
	return found
}
