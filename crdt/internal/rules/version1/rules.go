// Package version1 has the rules of documents of version 1. A reader who works on private documents can skip it.
//
// Such a document is not encrypted. Its roles are operations within edits, which count if a manager has made them.
// Removing a member voids that member's commits that the remover had not seen, and the writers that had accepted them
// repeat the edits (repeat.go). A horizon takes effect once a commit witnesses it, and then excludes all commits that are
// concurrent with it: see package horizon.
//
// Read roles.go first, and then admit.go. horizons.go and base.go serve compaction.
//
// Invariant: a void commit never becomes valid again. A repeat gives only its edits their effect, and never its grants.
package version1

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Rules implements [rules.Rules].
type Rules struct {
	history *history.History
	replica *rules.Replica

	grants   map[commit.Author][]grant
	roles    map[commit.Author]commit.Role // a cache of the present roles of authors with grants
	removed  []grant                       // those after which the author may not write
	verdicts []verdict                     // ascending
	ledger   *rules.Ledger
	horizons *horizon.Tracker
	base     *Base // the state that commit 0 stands for after compaction, or nil
}

// New returns the rules of a history that has no commits yet.
func New(h *history.History, replica *rules.Replica) *Rules {
	r := &Rules{
		history: h,
		replica: replica,
		grants:  make(map[commit.Author][]grant),
		roles:   make(map[commit.Author]commit.Role),
	}
	r.ledger = rules.NewLedger(r)
	r.horizons = horizon.NewTracker(r, horizon.None)
	return r
}

func (r *Rules) Version() int { return 1 }

func (r *Rules) History() *history.History { return r.history }

func (r *Rules) Before(a, b int) bool { return r.history.Before(a, b) }

func (r *Rules) Beats(a, b int) bool { return r.history.Beats(a, b) }

func (r *Rules) Tips() []int { return r.history.Graph.Heads() }

func (r *Rules) Origin(n int) history.Origin {
	return history.Origin{Author: r.history.AuthorOf(n), Signature: r.replica.Signatures.Of(r.history.IDs[n])}
}
