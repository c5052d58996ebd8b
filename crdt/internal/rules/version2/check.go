package version2

import (
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// checkControl checks a commit against the membership and the epochs as of its parents.
func (p *Rules) checkControl(doc commit.ID, c *commit.Commit, control *commit.Control, parents []int) error {
	before := p.viewAt(parents)
	switch {
	case len(parents) == 0 && control.Amendment == nil:
		return fmt.Errorf("the first commit names no owner: %w", history.ErrInvalid)
	case control.Repeat != nil:
		return p.checkRepeat(c.Author, control.Repeat, parents)
	case len(parents) > 0 && before.Role(c.Author) < commit.Write:
		return fmt.Errorf("author %s lacks the write role: %w", c.Author, rules.ErrRole)
	case c.Envelope.IsEdit() && !slices.ContainsFunc(p.epochs[c.Envelope.Epoch], func(n int) bool { return p.history.Graph.Contains(parents, n) }):
		return fmt.Errorf("the edit does not follow its epoch: %w", history.ErrInvalid)
	case len(control.Horizon) > 0:
		return checkVote(doc, c.Author, control.Horizon)
	case control.Amendment == nil:
		return nil
	}
	if err := commit.VerifyAmendment(doc, c, control.Amendment); err != nil {
		return errors.Join(history.ErrInvalid, err)
	}
	return p.checkAmendment(c.Author, control.Amendment, parents)
}

// checkAmendment returns an error unless author may make this change of membership in a commit with these parents.
// Received amendments and this replica's own drafts pass the same check.
func (p *Rules) checkAmendment(author commit.Author, a *commit.Amendment, parents []int) error {
	if err := p.viewAt(parents).Check(author, a); errors.Is(err, authority.ErrRole) {
		return roleError{err}
	} else if err != nil {
		return fmt.Errorf("%w: %w", history.ErrInvalid, err)
	}
	if err := p.checkAgainstBase(a, parents); err != nil {
		return err
	}
	r := a.Revocation
	if r == nil || len(r.Cut) == 0 {
		return nil
	}
	cut, ok := p.history.Numbered(r.Cut)
	if !ok || slices.ContainsFunc(cut, func(n int) bool { return !p.history.Graph.Contains(parents, n) }) {
		return fmt.Errorf("its cut is not among its ancestors: %w", history.ErrInvalid)
	}
	if !slices.Equal(r.CutAmendments, p.roster.Latest(p.amendmentsIn(cut))) {
		return fmt.Errorf("it names other amendments than its cut has: %w", history.ErrInvalid)
	}
	return nil
}

// roleError is a refusal of package authority as an ErrRole.
type roleError struct{ error }

func (roleError) Is(target error) bool { return target == rules.ErrRole }

// checkUnsigned refuses a merge that lacks the signature of a parent which a reader may open without it.
func (p *Rules) checkUnsigned(c *commit.Commit, parents []int) error {
	if len(parents) < 2 {
		return nil
	}
	for _, parent := range c.Parents {
		if parent.Signature != nil {
			continue
		}
		if n, _ := p.history.Number(parent.ID); !p.opensWith(n, parents) {
			return fmt.Errorf("it merges another epoch, and lacks the signature of parent %s: %w", parent.ID, history.ErrInvalid)
		}
	}
	return nil
}

// opensWith reports whether the key of edit n opens all edits that a version has beyond n and its ancestors. A merge of
// that version under the same key is then locked only if n is, so it needs no signature of n.
func (p *Rules) opensWith(n int, version []int) bool {
	epoch := p.epochOf(n)
	for _, s := range p.history.Unseen(version, []int{n}) {
		for i := p.runOf(s.First); i < len(p.epochRuns) && p.epochRuns[i].first < s.End; i++ {
			if e := p.epochRuns[i].epoch; e != epoch && e != (commit.Digest{}) {
				return false
			}
		}
	}
	return true
}
