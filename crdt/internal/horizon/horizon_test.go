package horizon

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// script is a history in which commit 0 makes writers of f, a and b.
type script struct {
	*Tracker
	graph   causal.Graph
	commits []Commit
	removed commit.Author
}

func (s *script) Graph() *causal.Graph  { return &s.graph }
func (s *script) Commit(n int) Commit   { return s.commits[n] }
func (s *script) Revises(int, int) bool { return false }

func (s *script) Compacted() bool                        { return false }
func (s *script) MayWrite(a commit.Author, _ []int) bool { return a != s.removed }

func (s *script) Writers() iter.Seq[Writer] {
	var list []Writer
	for _, a := range []byte("fab") {
		list = append(list, Writer{Author: commit.Author{a}, Grants: []int{0}, Last: None})
	}
	return slices.Values(list)
}

// A step is a commit.
type step struct {
	author  byte
	parents []int
}

// play makes commits 0 to 2 by f, of which the last names commit 1 as a horizon, and then the steps.
func play(removed byte, steps []step) *script {
	s := &script{removed: commit.Author{removed}}
	s.Tracker = NewTracker(s, None)
	for n, c := range append([]step{{'f', nil}, {'f', []int{0}}, {'f', []int{1}}}, steps...) {
		s.graph.Add(c.parents...)
		s.commits = append(s.commits, Commit{Gen: uint32(n), Author: commit.Author{c.author}})
		var proposals []Proposal
		if n == 2 {
			proposals = []Proposal{{By: 2, At: 1}}
		}
		s.Add(n, c.parents, proposals)
	}
	return s
}

func TestRules(t *testing.T) {
	a, b, witness := step{'a', []int{2}}, step{'b', []int{2}}, step{'f', []int{3, 4}}
	concurrent := step{'b', []int{0}}
	for _, c := range []struct {
		name    string
		steps   []step
		removed byte
		wrong   bool
		want    string
	}{
		{name: "named", want: `current -1, outside [], pending 1, awaited "ab"`},
		{name: "one writer missing", steps: []step{a}, want: `current -1, outside [], pending 1, awaited "b"`},
		{name: "writer saw only the horizon", steps: []step{a, {'b', []int{1}}, witness}, want: `current -1, outside [], pending 1, awaited "b"`},
		{name: "no witness yet", steps: []step{a, b}, want: `current -1, outside [], pending 1, awaited ""`},
		{name: "witnessed", steps: []step{a, b, witness}, want: `current 1, outside [], pending -1, awaited ""`},
		{name: "wrong digest", steps: []step{a, b, witness}, wrong: true, want: `current -1, outside [], pending -1, awaited ""`},
		{name: "writer is outside", steps: []step{a, concurrent}, want: `current -1, outside [], pending -1, awaited ""`},
		{name: "removed writer is outside", steps: []step{a, concurrent}, removed: 'b', want: `current 1, outside [4], pending -1, awaited ""`},
	} {
		s := play(c.removed, c.steps)
		outside, err := s.Settle(func(Proposal) (bool, error) { return !c.wrong, nil })
		pending, authors := s.Pending(func(Proposal) bool { return false })
		var awaited []byte
		for _, a := range authors {
			awaited = append(awaited, a[0])
		}
		got := fmt.Sprintf("current %d, outside %v, pending %d, awaited %q", s.Current(), slices.Sorted(maps.Keys(outside)), pending, awaited)
		if err != nil || got != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.name, got, err, c.want)
		}
	}
}
