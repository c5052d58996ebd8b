// Package horizon decides when a document's old history may be dropped.
//
// Merging a commit needs the history back to where it branched off. So the history before a commit
// can go only when nothing concurrent with that commit will ever be accepted. Writers agree on
// such a commit, the horizon, through the DAG itself:
//
//	… ── H ── N ──┬── a ──┬── W     H  the horizon
//	│             └── b ──┘         N  names H, with a signed digest of the document as of H
//	└── x                           a, b  every other writer commits after N
//	                                W  the witness: it follows all those, and not x
//
// A horizon passes through three states.
//
//   - Named: a founder, a manager since the document's first commit, commits N. No ancestor of N may be concurrent
//     with H.
//   - Witnessed: some commit W has nothing concurrent with H among its ancestors, and every writer as of W has
//     committed after N or became a writer only after N.
//   - In effect: its digest is right, and of all such horizons it has the greatest generation, then ID. Commits
//     concurrent with it, such as x, and their descendants are now outside the document. Only a removed writer, or one
//     with two histories, can have made them.
//
// The package sees commits by number and knows nothing of their content. A document's rules check the author of a
// proposal and its digest, and package compact drops the history. Read horizon.go first; tracker.go follows all
// horizons of a history.
//
// Private documents have other rules, in ballot.go: writers vote for a horizon, and it excludes no commit. By default a
// replica may drop the earlier history 30 days later: a keeper does so by itself, a member only when it is asked to
// compact. It fetches that history again if a commit needs it. See [Ballot].
//
// Invariant: whether a commit is a witness depends on its ancestors alone, so all replicas agree on
// it and no later commit undoes it.
package horizon

import (
	"cmp"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// None stands for no commit.
const None = -1

// History is the commits of a document, numbered parents first.
type History interface {
	Graph() *causal.Graph
	Commit(n int) Commit
	// Writers yields every author that was ever allowed to write.
	Writers() iter.Seq[Writer]
	// MayWrite reports whether an author may write as of the version with these heads.
	MayWrite(a commit.Author, version []int) bool
	// Revises reports whether commit n may change the effect of commit at, or of its ancestors.
	Revises(n, at int) bool
	// Compacted reports whether commit 0 is a horizon whose ancestors were dropped.
	Compacted() bool
}

// Commit holds the fields of a commit that the rules need.
type Commit struct {
	ID     commit.ID
	Gen    uint32
	Author commit.Author
}

// CommitOf describes commit n of a history.
func CommitOf(h *history.History, n int) Commit {
	return Commit{ID: h.IDs[n], Gen: h.Gens[n], Author: h.AuthorOf(n)}
}

// Outranks reports whether a horizon at c takes precedence over one at o.
func (c Commit) Outranks(o Commit) bool {
	return cmp.Or(cmp.Compare(c.Gen, o.Gen), c.ID.Compare(o.ID)) > 0
}

// Writer is an author that is or was allowed to write.
type Writer struct {
	Author commit.Author
	Grants []int // the commits that allowed it, oldest first; never empty
	Last   int   // the author's newest commit, or None
}

// Proposal is the content of a commit that names a horizon.
type Proposal struct {
	By        int // that commit
	At        int // the horizon, an ancestor of By
	Digest    commit.Digest
	Signature commit.Signature // of the digest, by the author of By
}

// Horizon is a proposal and how far the history has confirmed it.
type Horizon struct {
	Proposal
	Witnessed bool

	outside map[int]bool            // commits that are concurrent with At, have a parent before it or revise it, and their descendants
	acks    map[commit.Author][]int // each author's first commits that follow By
}

// newHorizon follows a proposal through all commits so far.
func newHorizon(h History, p Proposal) *Horizon {
	z := &Horizon{Proposal: p, outside: make(map[int]bool), acks: make(map[commit.Author][]int)}
	g := h.Graph()
	var parents []int
	for n := range g.Len() {
		parents = g.Parents(parents[:0], n)
		z.add(h, n, parents)
	}
	return z
}

// add records whether commit n is outside the horizon or acknowledges it. Commits come in order.
func (z *Horizon) add(h History, n int, parents []int) {
	g := h.Graph()
	if n == z.At {
		return
	}
	if n < z.At && g.Contains([]int{z.At}, n) {
		return
	}
	outside := func(p int) bool { return z.outside[p] }
	precedes := func(p int) bool { return p < z.At }
	if slices.ContainsFunc(parents, outside) || slices.ContainsFunc(parents, precedes) || len(parents) == 0 || h.Revises(n, z.At) {
		z.outside[n] = true
		return
	}
	a, version := h.Commit(n).Author, []int{n}
	if !z.acked(g, a, version) && g.Contains(version, z.By) {
		z.acks[a] = append(z.acks[a], n)
	}
}

// acked reports whether a version has a commit of the author that follows the proposal.
func (z *Horizon) acked(g *causal.Graph, a commit.Author, version []int) bool {
	return ContainsAny(g, version, z.acks[a])
}

// awaits reports whether, as of a version, a writer might not have seen the proposal.
func (z *Horizon) awaits(h History, w Writer, version []int) bool {
	g := h.Graph()
	early := func(grant int) bool { return g.Contains(version, grant) && !g.Contains([]int{grant}, z.By) }
	return !z.acked(g, w.Author, version) && slices.ContainsFunc(w.Grants, early) && h.MayWrite(w.Author, version)
}

// witnessedBy reports whether commit n is a witness.
func (z *Horizon) witnessedBy(h History, n int) bool {
	version := []int{n}
	if z.outside[n] || !h.Graph().Contains(version, z.By) {
		return false
	}
	for w := range h.Writers() {
		if z.awaits(h, w, version) {
			return false
		}
	}
	return true
}

// hopeless reports whether a current writer has committed outside the horizon. All their later
// commits are outside too, so they can never acknowledge it.
func (z *Horizon) hopeless(h History) bool {
	for n := range z.outside {
		if h.MayWrite(h.Commit(n).Author, h.Graph().Heads()) {
			return true
		}
	}
	return false
}

// Unbridged returns the first critical commit from at on that no later commit bridges by a parent before it, or None. An
// undo has such a parent, and would cancel a horizon between its targets and itself.
func Unbridged(g *causal.Graph, at int) int {
	for span, parents := range g.Runs() {
		if span.First <= at || len(parents) == 0 || int(slices.Min(parents)) >= at {
			continue
		}
		_, at = g.Base(span.First - 1)
	}
	if at == g.Len() {
		return None
	}
	return at
}
