package crdt

import (
	"iter"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Since returns the commits in the version heads but not in the version have, parents before
// children. Unknown commits are ignored.
func (d *Doc) Since(heads, have []commit.ID) []commit.ID { return d.core.History.Since(heads, have) }

// Landmarks returns up to most commits that summarize this replica's history for a peer: the
// current heads, and the heads of 1, 2, 4, 8… commits ago. A peer that knows one of these
// versions need not send it, so duplicates at most double a transfer. The horizon, if any,
// comes first, so that a compacted peer can decide whether to send its base.
func (d *Doc) Landmarks(most int) []commit.ID {
	return d.core.History.Landmarks(d.core.Rules.Floor(), most)
}

// Recent returns the number of commits after the horizon, or of all commits if there is none.
// Replicas with the same horizon can compare it, compacted or not.
func (d *Doc) Recent() int { return d.core.History.Count() - d.core.Rules.Floor() - 1 }

// Gens yields the commits counted by Recent and their generations, parents before children.
func (d *Doc) Gens() iter.Seq2[commit.ID, uint64] {
	return func(yield func(commit.ID, uint64) bool) {
		for n := d.core.Rules.Floor() + 1; n < d.core.History.Count(); n++ {
			if !yield(d.core.History.IDs[n], uint64(d.core.History.Gens[n])) {
				return
			}
		}
	}
}

// Without returns up to most heads of the history that remains without the lacked commits.
func (d *Doc) Without(lacked []commit.ID, most int) []commit.ID {
	return d.core.History.Without(lacked, most)
}

// AuthorOf returns the author of an applied commit.
func (d *Doc) AuthorOf(id commit.ID) (a commit.Author, ok bool) {
	n, ok := d.core.History.Number(id)
	if !ok {
		return a, false
	}
	return d.core.History.AuthorOf(n), true
}
