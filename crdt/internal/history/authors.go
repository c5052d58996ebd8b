package history

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// AuthorOf returns the author of commit n.
func (h *History) AuthorOf(n int) commit.Author { return h.authors[h.author[n]] }

// AuthorNumber returns a small number for the author of commit n, which is cheaper to compare and hash than its key.
func (h *History) AuthorNumber(n int) int32 { return h.author[n] }

// Authors returns all authors of commits. The slice must not be changed.
func (h *History) Authors() []commit.Author { return h.authors }

// Last returns the commit of an author that has arrived last. ok is false if there is none.
func (h *History) Last(author commit.Author) (n int, ok bool) {
	a, ok := h.known[author]
	if !ok {
		return 0, false
	}
	return h.last[a], true
}

// Fork returns the author's latest commit if a commit with these parents does not descend from it, or else -1. An
// honest author has a single history.
func (h *History) Fork(author commit.Author, parents []int) int {
	a, ok := h.known[author]
	if !ok || h.Graph.Contains(parents, h.last[a]) {
		return -1
	}
	return h.last[a]
}

// Before orders concurrent insertions at one place in a text or list: by author, and then by ID if the author has
// forked.
func (h *History) Before(a, b int) bool {
	x, y := h.AuthorOf(a), h.AuthorOf(b)
	return cmp.Or(slices.Compare(x[:], y[:]), h.IDs[a].Compare(h.IDs[b])) < 0
}

// Beats reports whether commit a wins over a concurrent b: by gen, author and ID. A Byzantine writer can win such a
// race, but not for long, as any commit that has seen the winner beats it.
func (h *History) Beats(a, b int) bool {
	x, y := h.AuthorOf(a), h.AuthorOf(b)
	return cmp.Or(cmp.Compare(h.Gens[a], h.Gens[b]), slices.Compare(x[:], y[:]), h.IDs[a].Compare(h.IDs[b])) > 0
}

// CommitsBy returns the commits of an author, the newest last.
func (h *History) CommitsBy(author commit.Author) []int {
	a, ok := h.known[author]
	if !ok {
		return nil
	}
	count := 0
	for _, by := range h.author {
		if by == a {
			count++
		}
	}
	list := make([]int, 0, count)
	ascending := true // as they are unless the author has two histories
	for n, by := range h.author {
		if by == a {
			ascending = ascending && (len(list) == 0 || h.Gens[list[len(list)-1]] < h.Gens[n])
			list = append(list, n)
		}
	}
	if !ascending {
		slices.SortFunc(list, func(a, b int) int {
			if h.Beats(a, b) {
				return 1
			}
			return -1
		})
	}
	return list
}
