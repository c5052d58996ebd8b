package diff

import (
	"slices"
	"sort"
)

// A match is the two positions of a token that occurs once on each side, as in patience diff.
type match struct{ a, b int }

// gaps returns the ranges of h before, between and after the longest chain of its matches.
func (s *search) gaps(h Hunk) (gaps []Hunk) {
	next := match{h.Start, h.ReplStart}
	for _, at := range longestChain(s.matches(h)) {
		gaps = append(gaps, Hunk{next.a, at.a, next.b, at.b})
		next = match{at.a + 1, at.b + 1}
	}
	return append(gaps, Hunk{next.a, h.End, next.b, h.ReplEnd})
}

// matches returns the matches of h in the order of a.
func (s *search) matches(h Hunk) (matches []match) {
	inA, inB := positions(s.a, h.Start, h.End), positions(s.b, h.ReplStart, h.ReplEnd)
	for i := h.Start; i < h.End; i++ {
		if j, ok := inB[s.a[i]]; ok && j != repeated && inA[s.a[i]] != repeated {
			matches = append(matches, match{i, j})
		}
	}
	return matches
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

// longestChain returns the longest subsequence of matches that is in the order of b too.
func longestChain(matches []match) []match {
	// This is the longest increasing subsequence by patience sorting. previous links each element to its predecessor.
	var ends []int // ends[n] is the last match of the best chain of n+1
	previous := make([]int, len(matches))
	for i, at := range matches {
		n := sort.Search(len(ends), func(n int) bool { return matches[ends[n]].b > at.b })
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
	chain := make([]match, len(ends))
	i := ends[len(ends)-1]
	for n := range slices.Backward(chain) {
		chain[n], i = matches[i], previous[i]
	}
	return chain
}
