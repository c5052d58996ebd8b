package version2

import (
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// A commit is locked if it is an edit whose key is missing, or follows one. It is in the graph and its control counts,
// but its operations are not applied, and no commit made here follows it.

func (p *Rules) IsLocked(n int) bool { return n < len(p.locked) && p.locked[n] }

func (p *Rules) Locked() int { return p.lockedCount }

func (p *Rules) Tips() []int { return p.frontier }

func (p *Rules) lock(n int) {
	p.locked = append(p.locked, make([]bool, n+1-len(p.locked))...)
	p.locked[n] = true
	p.lockedCount++
}

// place records whether the newest commit, n, is locked, and reports that.
func (p *Rules) place(n int, parents []int, lacksKey bool) (locked bool) {
	if lacksKey || slices.ContainsFunc(parents, p.IsLocked) {
		p.lock(n)
		return true
	}
	p.frontier = append(slices.DeleteFunc(p.frontier, func(c int) bool { return slices.Contains(parents, c) }), n)
	return false
}

// epochRun says that the commits from first on, up to the next run, have one epoch. It is zero unless they are edits.
type epochRun struct {
	first int
	epoch commit.Digest
}

// setEpoch records the epoch of the newest commit, n.
func (p *Rules) setEpoch(n int, epoch commit.Digest) {
	if k := len(p.epochRuns); k == 0 || p.epochRuns[k-1].epoch != epoch {
		p.epochRuns = append(p.epochRuns, epochRun{n, epoch})
	}
}

// epochOf returns the epoch of a commit, or zero if it is no edit.
func (p *Rules) epochOf(n int) commit.Digest { return p.epochRuns[p.runOf(n)].epoch }

// runOf returns the index of the epoch run that holds a commit.
func (p *Rules) runOf(n int) int {
	return sort.Search(len(p.epochRuns), func(i int) bool { return p.epochRuns[i].first > n }) - 1
}

// canOpenMore reports whether the keyring has a key that a locked edit waits for.
func (p *Rules) canOpenMore() bool {
	for epoch := range p.lacks {
		if p.replica.Keys.Has(epoch) {
			return true
		}
	}
	return false
}

func (p *Rules) Unlocked() bool {
	p.chosen = choice{}
	p.supplied = 0
	for _, k := range p.keyCommits {
		p.replica.Keys.Learn(p.history.Doc, k.control.Wraps)
	}
	return p.canOpenMore()
}

// Forgot learns the wraps of the admitted commits again. Edits that were opened with a key which they do not bring must
// be locked after all.
func (p *Rules) Forgot(epochs map[commit.Digest]bool, b *rules.Batch) {
	keys := p.replica.Keys
	isKept := func(w commit.Wrap) bool {
		_, forgotten := epochs[w.Epoch]
		return !forgotten
	}
	for _, k := range p.keyCommits {
		keys.Learn(p.history.Doc, slices.DeleteFunc(slices.Clone(k.control.Wraps), isKept))
	}

	for epoch, opened := range epochs {
		if opened && b.Hidden == nil && !keys.Has(epoch) {
			b.Hidden = rules.Hidden(p, p.Void(p.history.Graph.Heads()))
		}
	}
}
