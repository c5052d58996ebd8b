package diff

import (
	"slices"
	"sort"
)

// An anchor is a token that occurs once on each side, as in patience diff.
type anchor struct{ a, b int }

// gaps returns the ranges of h before, between and after the longest chain of its anchors.
func (s *search) gaps(h Hunk) (gaps []Hunk) {
	next := anchor{h.Start, h.ReplStart}
	for _, at := range longestChain(s.anchors(h)) {
		gaps = append(gaps, Hunk{next.a, at.a, next.b, at.b})
		next = anchor{at.a + 1, at.b + 1}
	}
	return append(gaps, Hunk{next.a, h.End, next.b, h.ReplEnd})
}

// anchors returns the anchors of h in the order of a.
func (s *search) anchors(h Hunk) (anchors []anchor) {
	inA, inB := positions(s.a, h.Start, h.End), positions(s.b, h.ReplStart, h.ReplEnd)
	for i := h.Start; i < h.End; i++ {
		if j, ok := inB[s.a[i]]; ok && j != repeated && inA[s.a[i]] != repeated {
			anchors = append(anchors, anchor{i, j})
		}
	}
	return anchors
}

// repeated is the position of a token that occurs more than once.
const repeated = -1

func positions(tokens []rune, start, end int) map[rune]int {
	at := make(map[rune]int)
	for i := start; i < end; i++ {
		if _, seen := at[tokens[i]]; seen {
			at[tokens[i]] = repeated
		} else {
			at[tokens[i]] = i
		}
	}
	return at
}

// longestChain returns the longest subsequence of anchors that is in the order of b too.
func longestChain(anchors []anchor) []anchor {
	// This is the longest increasing subsequence by patience sorting. previous links each element to its predecessor.
	var ends []int // ends[n] is the last anchor of the best chain of n+1
	previous := make([]int, len(anchors))
	for i, at := range anchors {
		n := sort.Search(len(ends), func(n int) bool { return anchors[ends[n]].b > at.b })
		if n > 0 {
			previous[i] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, i)
		}
		ends[n] = i
	}
	if len(ends) == 0 {
		return nil
	}

	// Follow the links back from the end of the longest chain.
	chain := make([]anchor, len(ends))
	i := ends[len(ends)-1]
	for n := range slices.Backward(chain) {
		chain[n], i = anchors[i], previous[i]
	}
	return chain
}
