package version1

import (
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

func (r *Rules) Excludes(parents []int) bool {
	return r.horizons.Current() >= 0 && parents[0] < r.horizons.Current()
}

// Admit checks the operations, and the author's role as of the commit's parents.
func (r *Rules) Admit(c history.Received, parents []int, b *rules.Batch) (*commit.Ops, error) {
	ops, err := ParseOps(c.Commit)
	if err != nil {
		return nil, errors.Join(history.ErrInvalid, err)
	}
	role := r.roleOf(c.Commit, parents)
	if role < commit.Write {
		return nil, fmt.Errorf("author %s lacks the write role: %w", c.Commit.Author, rules.ErrRole)
	}
	if v, ok := verdictOf(role, ops); ok && r.Floor() >= 0 && v.from <= r.history.Gens[r.Floor()] {
		return nil, fmt.Errorf("it repeats or cuts edits that a horizon has made final: %w", history.ErrBeforeHorizon)
	}
	return r.add(c, parents, role, ops, b), nil
}

func (r *Rules) Repeat(c history.Received, parents []int, b *rules.Batch) (*commit.Ops, error) {
	ops, err := ParseOps(c.Commit)
	if err != nil {
		return nil, err
	}
	return r.add(c, parents, r.roleOf(c.Commit, parents), ops, b), nil
}

// add adds a valid commit, and returns its operations unless the whole state must be computed again.
func (r *Rules) add(c history.Received, parents []int, role commit.Role, ops *commit.Ops, b *rules.Batch) *commit.Ops {
	// Only these commits can change which earlier ones have an effect, so only then is the list taken for a comparison.
	judges := b.Hidden == nil && (slices.ContainsFunc(ops.Document, revises) || r.ledger.Awaits(c.ID))
	var voidBefore []int
	if judges {
		voidBefore = r.Void(r.Tips())
	}
	n := r.record(c, parents, role, ops)

	if role == commit.Manage && slices.ContainsFunc(ops.Document, governs) && r.isRevoked(r.Tips(), n) {
		b.Disputed = true
	}
	if judges && !slices.Equal(voidBefore, slices.DeleteFunc(r.Void(r.Tips()), func(c int) bool { return c == n })) {
		b.Hidden = rules.Hidden(r, voidBefore)
	}
	if b.IsStale() {
		return nil
	}
	return ops
}

// record adds a valid commit to the history.
func (r *Rules) record(c history.Received, parents []int, role commit.Role, ops *commit.Ops) (n int) {
	n = r.history.Add(c.ID, c.Commit.Author, parents)
	for _, g := range grants(c.Commit, n, role, ops) {
		r.grant(g)
	}
	if v, ok := verdictOf(role, ops); ok && n > 0 {
		v.commit = n
		r.addVerdict(v)
	}
	r.history.NoteUndos(n, ops)
	r.trackHorizons(n, parents, role, ops.Document)
	return n
}

// Readd keeps no operations: parsing them again is cheaper than holding all commits in memory.
func (r *Rules) Readd(c history.Received, parents []int) (_ *commit.Ops, keep bool, err error) {
	ops, err := ParseOps(c.Commit)
	if err != nil {
		return nil, false, err
	}
	r.record(c, parents, r.roleOf(c.Commit, parents), ops)
	return nil, false, nil
}

// ParseOps reads the operations of a commit, in the first one after the nonce.
func ParseOps(c *commit.Commit) (*commit.Ops, error) {
	data := c.Ops
	if c.Gen == 1 {
		if len(data) < NonceSize {
			return nil, fmt.Errorf("first commit without a nonce: %w", history.ErrInvalid)
		}
		data = data[NonceSize:]
	}
	ops, err := commit.ParseOps(data)
	if err != nil {
		return nil, err
	}
	return ops, ops.CheckFormat(c)
}

// governs reports whether an operation is one that only managers may make.
func governs(op commit.Op) bool { return op.Code == commit.OpRole || op.Code == commit.OpHorizon }

// revises reports whether an operation may change the effect of other commits.
func revises(op commit.Op) bool {
	return op.Code == commit.OpRepeat || op.Code == commit.OpCut || (op.Code == commit.OpRole && op.Count < int(commit.Write))
}
