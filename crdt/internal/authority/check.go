package authority

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Limits on the ancestors of an amendment. Amendments are never compacted, and a concurrent one has all evaluated again.
// Revocations are exempt, so that a full roster never protects a member.
const (
	// AmendmentsMax is the number of managers' amendments after which no further grant is accepted. Those of writers
	// and void ones do not count, or any writer could stop all invitations for good.
	AmendmentsMax = 4096
	// LinksMax is the number of grants that the devices of one writer may make.
	LinksMax = 64
)

// Check reports why every replica rejects an amendment whose ancestors are the view's set, or nil. An accepted
// amendment may still have no effect, if its author was removed concurrently.
func (v *View) Check(author commit.Author, a *commit.Amendment) error {
	if !slices.Equal(a.After, v.roster.Latest(v.set)) {
		return fmt.Errorf("it names other amendments than its ancestors have: %w", ErrInvalid)
	}
	if len(a.After) == 0 {
		return checkFirst(author, a)
	}
	for _, g := range a.Grants {
		if g.Role > commit.Owner {
			return fmt.Errorf("only the first commit names a recovery key: %w", ErrInvalid)
		}
		if !slices.ContainsFunc(v.grants[author], func(own *grant) bool { return len(own.ends) == 0 && own.mayGive(g) }) {
			return fmt.Errorf("a grant needs the role manage, and at least the granted role: %w", ErrRole)
		}
	}
	if a.Revocation != nil {
		return v.checkRevocation(author, a)
	}
	return v.checkLimits(author, a)
}

func checkFirst(author commit.Author, a *commit.Amendment) error {
	holders := make(map[commit.Role]int)
	var authorRole commit.Role
	for _, g := range a.Grants {
		holders[g.Role]++
		if g.Card.Device == author {
			authorRole = g.Role
		}
	}

	if holders[commit.Recovery] != 1 || holders[commit.Owner] == 0 || a.Revocation != nil {
		return fmt.Errorf("the first commit must name an owner, and one other key for recovery: %w", ErrInvalid)
	}
	if authorRole < commit.Write || authorRole > commit.Owner {
		return fmt.Errorf("the first commit must make its author a writer, manager or owner: %w", ErrInvalid)
	}
	return nil
}

func (v *View) checkRevocation(author commit.Author, a *commit.Amendment) error {
	role := v.Role(author)
	if role < commit.Manage {
		return fmt.Errorf("a removal needs the role manage: %w", ErrRole)
	}
	if role == commit.Recovery && !slices.ContainsFunc(a.Grants, func(g commit.Grant) bool { return g.Role == commit.Owner }) {
		return fmt.Errorf("a recovery must name an owner: %w", ErrInvalid)
	}
	cut, ok := v.roster.Past(a.Revocation.CutAmendments)
	if !ok || !v.set.Covers(cut) || !slices.Equal(a.Revocation.CutAmendments, v.roster.Latest(cut)) {
		return fmt.Errorf("its cut is not among its ancestors: %w", ErrInvalid)
	}
	return nil
}

// checkLimits refuses an amendment's grants if the document has reached AmendmentsMax, or if they would take a writer
// beyond LinksMax. Revocations are not checked here, so they stay possible at the limit.
func (v *View) checkLimits(author commit.Author, a *commit.Amendment) error {
	managed, links := 0, make(map[commit.Person]int)
	count := func(grants []commit.Grant) {
		for _, g := range grants {
			links[g.Card.Person]++
		}
	}
	for i, power := range v.power {
		if power >= commit.Manage {
			managed++
		} else if power == commit.Write {
			count(v.roster.entries[i].Grants)
		}
	}
	if managed >= AmendmentsMax {
		return fmt.Errorf("the document has had %d changes of membership; fork it: %w", AmendmentsMax, ErrInvalid)
	}
	count(a.Grants)
	if v.Role(author) < commit.Manage && slices.ContainsFunc(a.Grants, func(g commit.Grant) bool { return links[g.Card.Person] > LinksMax }) {
		return fmt.Errorf("a writer may link %d devices; ask a manager: %w", LinksMax, ErrRole)
	}
	return nil
}
