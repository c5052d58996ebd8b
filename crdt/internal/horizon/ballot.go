package horizon

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
)

// Ballot follows one horizon of a private document, where the rules differ from those of a [Tracker].
//
// A manager names a commit H with a vote, and each other writer as of H votes after checking the digest. The horizon
// is in effect in a version that has all these votes, and no commit that breaks it. A commit breaks it if applying
// that commit needs the history before H:
//
//   - It is no ancestor of H, and has a parent before H.
//   - It is an amendment that may change the validity of an edit before H. The rules of version 2 decide that.
//
// So any writer can cancel a horizon, and a horizon excludes no commit. If it did, a writer could withhold the last
// vote, hand out a concurrent commit, and later erase all that others had built on that commit.
//
// Invariant: whether a horizon is in effect in a version depends on that version alone.
type Ballot struct {
	At int // the horizon

	voters []commit.Author
	votes  map[commit.Author][]int
	breaks []int
}

// NewBallot returns a Ballot without votes, which has followed all commits so far. The voters must be sorted.
func NewBallot(g *causal.Graph, at int, voters []commit.Author) *Ballot {
	b := &Ballot{At: at, voters: voters, votes: make(map[commit.Author][]int)}
	later, _ := g.Diff(g.Heads(), []int{at})
	var parents []int
	for _, s := range later {
		for n := s.End - 1; n >= s.First; n-- {
			n = max(s.First, g.First(n)) // the rest of a chain has its parents in the span
			parents = g.Parents(parents[:0], n)
			b.Follow(g, n, parents)
		}
	}
	return b
}

// Follow records a commit that is no ancestor of the horizon.
func (b *Ballot) Follow(g *causal.Graph, n int, parents []int) {
	if slices.ContainsFunc(parents, func(p int) bool { return p < b.At && g.Contains([]int{b.At}, p) }) {
		b.Break(n)
	}
}

// Break records that commit n breaks the horizon.
func (b *Ballot) Break(n int) { b.breaks = append(b.breaks, n) }

// Vote records that commit n is an author's vote, and reports whether the author is a voter.
func (b *Ballot) Vote(author commit.Author, n int) bool {
	ok := slices.Contains(b.voters, author)
	if ok {
		b.votes[author] = append(b.votes[author], n)
	}
	return ok
}

// Awaited returns the voters whose votes are missing, sorted.
func (b *Ballot) Awaited() []commit.Author {
	return slices.DeleteFunc(slices.Clone(b.voters), func(a commit.Author) bool { return b.votes[a] != nil })
}

// Agreed reports whether all voters have voted.
func (b *Ballot) Agreed() bool { return len(b.votes) == len(b.voters) }

// Broken reports whether any commit breaks the horizon.
func (b *Ballot) Broken() bool { return len(b.breaks) > 0 }

// InEffect reports whether the horizon is in effect as of all commits.
func (b *Ballot) InEffect() bool { return b.Agreed() && !b.Broken() }

// AgreedIn reports whether a version has a vote of each voter.
func (b *Ballot) AgreedIn(g *causal.Graph, version []int) bool {
	return b.Agreed() && !slices.ContainsFunc(b.voters, func(a commit.Author) bool { return !ContainsAny(g, version, b.votes[a]) })
}

// InEffectIn reports whether the horizon is in effect in a version.
func (b *Ballot) InEffectIn(g *causal.Graph, version []int) bool {
	return !ContainsAny(g, version, b.breaks) && b.AgreedIn(g, version)
}

// ContainsAny reports whether a version has one of the commits.
func ContainsAny(g *causal.Graph, version, commits []int) bool {
	return slices.ContainsFunc(commits, func(n int) bool { return g.Contains(version, n) })
}
