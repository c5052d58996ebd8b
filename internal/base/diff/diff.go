// Package diff computes the edits that turn one text or list into another. It approximates the edits that a person
// made, so that they merge well with concurrent ones; the edit script is not always minimal.
//
// Invariant: the result is deterministic, and the time is about linear in the input size. When the search exceeds its
// budget, hunks become coarser but stay correct.
package diff

import (
	"github.com/aymanbagabas/go-udiff/lcs"
)

const (
	// exactMax is the edit distance up to which package lcs finds the shortest edit script. Beyond it,
	// lcs aligns both ends and leaves one hunk in the middle.
	exactMax = 100
	// stepsMax bounds the search for one result: a few seconds, or about a million differences.
	stepsMax = 1 << 27
	// matchDepthMax bounds how often a range is divided at unique matches, each time at the cost of a pass over it.
	matchDepthMax = 4
)

// A Hunk replaces old[Start:End] by new[ReplStart:ReplEnd].
type Hunk lcs.Diff

func (h Hunk) removed() int  { return h.End - h.Start }
func (h Hunk) inserted() int { return h.ReplEnd - h.ReplStart }
func (h Hunk) size() int     { return h.removed() + h.inserted() }

// replaces reports whether h both removes and inserts, so that its sides may have something in common.
func (h Hunk) replaces() bool { return h.removed() > 0 && h.inserted() > 0 }

// within converts h from offsets in outer to the offsets that outer has.
func (h Hunk) within(outer Hunk) Hunk {
	return Hunk{outer.Start + h.Start, outer.Start + h.End, outer.ReplStart + h.ReplStart, outer.ReplStart + h.ReplEnd}
}

func distance(hunks []Hunk) (n int) {
	for _, h := range hunks {
		n += h.size()
	}
	return n
}

// List returns the hunks that turn a into b, in order.
func List(a, b []string) []Hunk {
	ids := make(symbols)
	encode := func(list []string) []rune {
		encoded := make([]rune, len(list))
		for i, s := range list {
			encoded[i] = ids.of(s)
		}
		return encoded
	}
	budget := stepsMax
	return align(encode(a), encode(b), &budget)
}

// symbols numbers tokens, which makes them small and cheap to compare.
type symbols map[string]rune

func (s symbols) of(token string) rune {
	id, ok := s[token]
	if !ok {
		id = rune(len(s))
		s[token] = id
	}
	return id
}

// align returns the hunks between two sequences, and takes its steps from budget.
func align(a, b []rune, budget *int) []Hunk {
	s := search{a: a, b: b, budget: budget}
	s.divide(Hunk{0, len(a), 0, len(b)}, 0)
	if len(a) == len(b) {
		// Among equal lines many scripts are equally short. The one that moves nothing is the likeliest.
		if inPlace := substitutions(a, b); distance(inPlace) <= distance(s.hunks) {
			return inPlace
		}
	}
	return s.hunks
}

// substitutions compares two sequences of one length position by position.
func substitutions(a, b []rune) (hunks []Hunk) {
	for i := 0; i < len(a); i++ {
		start := i
		for i < len(a) && a[i] != b[i] {
			i++
		}
		if i > start {
			hunks = append(hunks, Hunk{start, i, start, i})
		}
	}
	return hunks
}

// search collects the hunks between two sequences.
type search struct {
	a, b   []rune
	budget *int
	hunks  []Hunk
}

// divide appends the hunks within h. Myers' algorithm is exact only up to exactMax differences, so a range with more is
// divided into smaller ones.
func (s *search) divide(h Hunk, depth int) {
	h = s.trim(h)
	if !h.replaces() || *s.budget <= 0 {
		s.add(h)
		return
	}

	// With too many differences, divide the range at the tokens that occur once on each side.
	found := s.myers(h)
	if distance(found) > exactMax && depth < matchDepthMax {
		if gaps := s.gaps(h); len(gaps) > 1 {
			for _, gap := range gaps {
				s.divide(gap, depth+1)
			}
			return
		}
	}

	// Otherwise keep the result. If it is inexact, lcs has aligned both ends and left a large hunk in the middle, so
	// search that again, without unique matches.
	for _, f := range found {
		if f.size() > exactMax && f != h {
			s.divide(f, matchDepthMax)
		} else {
			s.add(f)
		}
	}
}

func (s *search) add(h Hunk) {
	if h.size() > 0 {
		s.hunks = append(s.hunks, h)
	}
}

// trim takes the common prefix and suffix from h.
func (s *search) trim(h Hunk) Hunk {
	for h.replaces() && s.a[h.Start] == s.b[h.ReplStart] {
		h.Start++
		h.ReplStart++
	}
	for h.replaces() && s.a[h.End-1] == s.b[h.ReplEnd-1] {
		h.End--
		h.ReplEnd--
	}
	return h
}

func (s *search) myers(h Hunk) (hunks []Hunk) {
	for _, d := range lcs.DiffRunes(s.a[h.Start:h.End], s.b[h.ReplStart:h.ReplEnd]) {
		hunks = append(hunks, Hunk(d).within(h))
	}
	reach := min(distance(hunks), exactMax)
	*s.budget -= reach * reach
	return hunks
}
