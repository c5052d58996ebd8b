// Package version2 has the rules of private documents.
//
//   - A commit is either an encrypted edit or unencrypted control: an amendment of the membership, wrapped keys, or a
//     vote for a horizon. Package authority derives the roles from the amendments, and this package places them in the
//     graph (void.go, admit.go, amend.go).
//   - An epoch is one encryption key, of package seal. A writer encrypts only under an epoch that follows every removal
//     it knows of, and wraps keys for the readers that lack them (keys.go).
//   - An edit whose key is missing is stored and forwarded, but locked: it has no effect yet (locked.go).
//   - A horizon excludes no commit. Writers vote for it, and a commit that needs the earlier history cancels it
//     (ballots.go, horizons.go, base.go).
//   - A revocation voids the edits that it had not seen, and those who had accepted them repeat them (repeat.go). An owner
//     can do so for the other edits of a lost device (lost.go).
//
// Read package authority first, and then rules.go, void.go and admit.go.
//
// Invariant: a replica without any key admits the same commits, and finds the same roles, as one with all keys.
package version2

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Rules implements [rules.Rules].
type Rules struct {
	history *history.History
	replica *rules.Replica
	base    *Base // the state that commit 0 stands for after compaction, or nil

	roster     authority.Roster
	amendments []amendment // by their numbers in the roster
	latest     []int       // the commits of those that no other follows
	granted    map[commit.Author]bool
	views      map[authority.Set]*view
	unsettled  []causal.Span // see unsettle
	originals  map[int][]int // caches originalsOf

	ledger *rules.Ledger

	keyCommits []keyCommit
	epochs     map[commit.Digest][]int // the commits that declare each
	epochRuns  []epochRun
	chosen     choice
	supplied   int // the number of amendments and commits with keys when no key was owed

	noControl commit.Control // that of most edits

	ballots []*ballot
	votes   []keyCommit // those that count, without author and control

	locked      []bool // by commit; missing entries are false
	lockedCount int
	lacks       map[commit.Digest]bool // the epochs of locked edits whose keys are missing
	frontier    []int                  // the latest commits that are not locked, ascending
}

// amendment places an entry of the roster in the graph.
type amendment struct {
	commit int
	cut    []int // of its revocation
}

// keyCommit is a commit with a new epoch or with wraps.
type keyCommit struct {
	commit  int
	author  commit.Author
	block   block.Block
	control *commit.Control
	stale   bool // it came with a base, and its epoch may precede a removal
}

// New returns the rules of a history that has no commits yet.
func New(h *history.History, replica *rules.Replica) *Rules {
	p := &Rules{
		history:   h,
		replica:   replica,
		granted:   make(map[commit.Author]bool),
		views:     make(map[authority.Set]*view),
		originals: make(map[int][]int),
		epochs:    make(map[commit.Digest][]int),
		lacks:     make(map[commit.Digest]bool),
	}
	p.ledger = rules.NewLedger(p)
	return p
}

func (p *Rules) Version() int { return 2 }

func (p *Rules) History() *history.History { return p.history }

func (p *Rules) Before(a, b int) bool { return p.history.Before(a, b) }

func (p *Rules) Beats(a, b int) bool { return p.history.Beats(a, b) }

// addControl records the control of the newest commit, n.
func (p *Rules) addControl(n int, b block.Block, control *commit.Control) {
	if control.Epoch != (commit.Digest{}) || len(control.Wraps) > 0 {
		p.addKeys(keyCommit{commit: n, author: p.history.AuthorOf(n), block: b, control: control})
	}
	if len(control.Horizon) > 0 {
		p.addVote(n, b, control.Horizon)
	}
	if control.Repeat != nil {
		p.addRepeat(n, b, control.Repeat)
	}
	a := control.Amendment
	if a == nil {
		return
	}
	parents := p.history.Graph.Parents(nil, n)
	cut := parents
	if a.Revocation != nil && len(a.Revocation.Cut) > 0 {
		cut, _ = p.history.Numbered(a.Revocation.Cut)
	}
	p.unsettle(n, parents, cut, a.Grants)
	p.addAmendment(authority.Entry{ID: p.history.IDs[n], Author: p.history.AuthorOf(n), Block: b, Amendment: a}, amendment{n, cut})
	p.latest = append(slices.DeleteFunc(p.latest, func(c int) bool { return p.history.Graph.Contains(parents, c) }), n)
	for _, z := range p.ballots {
		p.judgeAmendment(z, len(p.amendments)-1)
	}
}

func (p *Rules) addKeys(k keyCommit) {
	if e := k.control.Epoch; e != (commit.Digest{}) {
		p.epochs[e] = append(p.epochs[e], k.commit)
	}
	p.keyCommits = append(p.keyCommits, k)
}

func (p *Rules) addAmendment(e authority.Entry, place amendment) {
	p.roster.Add(e)
	p.amendments = append(p.amendments, place)
	for _, g := range e.Grants {
		p.granted[g.Card.Device] = true
	}
}
