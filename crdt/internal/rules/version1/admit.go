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
	n := r.history.Add(c.ID, c.Commit.Author, parents)
	if role == commit.Manage && slices.ContainsFunc(ops.Document, governs) && r.IsVoid(r.Tips(), n) {
		b.Disputed = true
	}
	for _, g := range grants(c.Commit, n, role, ops) {
		b.Voided = append(b.Voided, r.grantVoiding(g)...)
	}
	r.history.NoteUndos(n, ops)
	r.trackHorizons(n, parents, role, ops.Document)
	if b.IsStale() {
		return nil
	}
	return ops
}

// grantVoiding records a change of role, and returns the commits that this voids: a removed member's concurrent ones.
func (r *Rules) grantVoiding(g grant) (voided []commit.ID) {
	if g.role >= commit.Write {
		r.grant(g)
		return nil
	}
	before := r.Void(r.Tips())
	r.grant(g)
	for _, c := range r.Void(r.Tips()) {
		if !history.Has(before, c) {
			voided = append(voided, r.history.IDs[c])
		}
	}
	return voided
}

// Readd keeps no operations: parsing them again is cheaper than holding all commits in memory.
func (r *Rules) Readd(c history.Received, parents []int) (_ *commit.Ops, keep bool, err error) {
	ops, err := ParseOps(c.Commit)
	if err != nil {
		return nil, false, err
	}
	role := r.roleOf(c.Commit, parents)
	n := r.history.Add(c.ID, c.Commit.Author, parents)
	for _, g := range grants(c.Commit, n, role, ops) {
		r.grant(g)
	}
	r.history.NoteUndos(n, ops)
	r.trackHorizons(n, parents, role, ops.Document)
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
