package version2

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

func (p *Rules) DraftAmendment(change rules.Amendment) (*commit.Control, error) {
	a, err := p.draft(change)
	if err != nil {
		return nil, err
	}
	return &commit.Control{Amendment: a}, nil
}

// draft returns an amendment that every replica accepts, and that takes full effect.
func (p *Rules) draft(change rules.Amendment) (*commit.Amendment, error) {
	switch {
	case p.history.IsOpen():
		return nil, history.ErrOpen
	case len(p.frontier) == 0:
		return nil, rules.ErrLocked
	case len(change.Grants) == 0 && change.Remove == nil:
		return nil, fmt.Errorf("the amendment is empty: %w", commit.ErrMalformed)
	}

	a := &commit.Amendment{After: p.roster.Latest(p.amendmentsIn(p.frontier)), Grants: slices.Clone(change.Grants)}
	if err := sortGrants(a.Grants); err != nil {
		return nil, err
	}

	if r := change.Remove; r != nil {
		if (r.Device == commit.Author{}) == (r.Person == commit.Person{}) {
			return nil, fmt.Errorf("a removal names either a device or a person: %w", commit.ErrMalformed)
		}
		cut, err := p.cutAt(r.Cut)
		if err != nil {
			return nil, fmt.Errorf("cut: %w", err)
		}

		// The revocation names the cut by its heads and by its latest amendments, since amendments must prove roles
		// without the edits.
		a.Revocation = &commit.Revocation{Device: r.Device, Person: r.Person, Cut: p.history.Named(p.history.ByID(p.history.Graph.Reduce(cut)))}
		cut, _ = p.history.Numbered(a.Revocation.Cut)
		if len(cut) > 0 {
			a.Revocation.CutAmendments = p.roster.Latest(p.amendmentsIn(cut))
		}
	}

	if err := p.checkAmendment(p.replica.Author, a, p.frontier); err != nil {
		return nil, err
	}
	return a, p.checkEffect(p.replica.Author, a)
}

// sortGrants puts grants in the order of their encoding, and refuses those that no replica would accept.
func sortGrants(grants []commit.Grant) error {
	slices.SortFunc(grants, commit.Grant.Compare)
	for i, g := range grants {
		switch {
		case i > 0 && g.Compare(grants[i-1]) == 0:
			return fmt.Errorf("device %s is named twice: %w", g.Card.Device, commit.ErrMalformed)
		case g.Role == commit.None, g.Role > commit.Recovery, g.Keeper && g.Role != commit.Read:
			return fmt.Errorf("grant role %s: use Read, Write, Manage or Owner, and Read for a keeper: %w", g.Role, commit.ErrMalformed)
		}
		if err := g.Card.Verify(); err != nil {
			return err
		}
	}
	return nil
}

// cutAt returns the cut of a removal. A cut before a horizon would void edits that a base has kept, so a manager's cut
// is raised to the horizon in effect. That must not be locked here, since an amendment follows no locked commit.
func (p *Rules) cutAt(ids []commit.ID) ([]int, error) {
	cut, err := p.history.Version(ids)
	switch {
	case err != nil:
		return nil, err
	case slices.ContainsFunc(cut, p.IsLocked):
		return nil, rules.ErrLocked
	case len(cut) == 0 || p.Role(p.replica.Author) >= commit.Owner:
		return cut, nil
	}
	if z := p.best(func(z *ballot) bool { return z.InEffect() && !p.IsLocked(z.At) }); z != nil {
		cut = append(cut, z.At)
	}
	return slices.Compact(slices.Sorted(slices.Values(cut))), nil
}

// checkEffect refuses an amendment that would be accepted, but not do all that it says.
func (p *Rules) checkEffect(author commit.Author, a *commit.Amendment) error {
	trial := p.roster.Clone()
	trial.Add(authority.Entry{Author: author, Amendment: a})
	after := trial.View(trial.All())
	if after.Power(trial.Len()-1) < commit.Write {
		return fmt.Errorf("author %s was removed: %w", author, rules.ErrRole)
	}
	r := a.Revocation
	if r == nil {
		return nil
	}
	for _, m := range after.Members() {
		if r.Names(m.Card) && !slices.Contains(a.Grants, m.Grant) {
			return fmt.Errorf("remove %s: only a higher role can remove a member, and only the recovery key an owner: %w", m.Card.Device, rules.ErrRole)
		}
	}
	if !after.Effective().Has(trial.Len() - 1) {
		return rules.ErrMember
	}
	return nil
}
