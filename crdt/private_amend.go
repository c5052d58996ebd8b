package crdt

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// ErrMember means that a removal names no member.
var ErrMember = errors.New("no such member")

// Amendment is a change of a private document's membership. A demotion removes a device and grants it the lower role.
type Amendment struct {
	Grants []commit.Grant
	// Remove names a device, or a person, whose grants end. Each must have a lower role than the author.
	Remove *Removal
}

// Removal is the target of an Amendment.
type Removal struct {
	Device commit.Author
	Person commit.Person // all devices of this person, instead of Device
	// Cut is the version up to which the target's edits and invitations stay valid. By default it is all that this
	// replica shows. An earlier one undoes the work of a stolen device. A manager's cut is raised to the horizon in
	// effect. An earlier cut by an owner or the recovery key cancels the horizon, and needs a replica that has not
	// compacted.
	Cut []commit.ID
}

// Amend changes the membership of a private document. The report lists the commits whose effect has changed.
// Afterwards call Rekey, which shuts removed members out, and then Supply, which lets new ones in.
//
// Edits must be sealed. The error is [ErrRole] if the author may not make the change, [ErrLocked] if a cut names a
// locked commit, and [ErrVersion] in a document of version 1, which has [Tx.Grant].
func (d *Doc) Amend(key ed25519.PrivateKey, wall uint64, change Amendment) (block.Block, Head, Report, error) {
	if err := d.Unlock(key); err != nil {
		return block.Block{}, Head{}, Report{}, err
	}
	a, err := d.draft(change)
	if err != nil {
		return block.Block{}, Head{}, Report{}, fmt.Errorf("change members of %s: %w", d.id, err)
	}
	return d.emit(key, wall, d.history.tips(), commit.Control{Amendment: a})
}

// draft returns an amendment that every replica accepts, and that takes full effect.
func (d *Doc) draft(change Amendment) (*commit.Amendment, error) {
	h, p := d.history, d.history.private
	switch {
	case p == nil:
		return nil, ErrVersion
	case d.open != nil:
		return nil, ErrOpen
	case len(p.frontier) == 0:
		return nil, ErrLocked
	case len(change.Grants) == 0 && change.Remove == nil:
		return nil, fmt.Errorf("the amendment is empty: %w", commit.ErrMalformed)
	}

	a := &commit.Amendment{After: p.roster.Latest(h.amendmentsIn(p.frontier)), Grants: slices.Clone(change.Grants)}
	if err := sortGrants(a.Grants); err != nil {
		return nil, err
	}

	if r := change.Remove; r != nil {
		if (r.Device == commit.Author{}) == (r.Person == commit.Person{}) {
			return nil, fmt.Errorf("a removal names either a device or a person: %w", commit.ErrMalformed)
		}
		cut, err := d.cutAt(r.Cut)
		if err != nil {
			return nil, fmt.Errorf("cut: %w", err)
		}

		// The revocation names the cut by its heads and by its latest amendments, since amendments must prove roles
		// without the edits.
		a.Revocation = &commit.Revocation{Device: r.Device, Person: r.Person, Cut: h.named(h.byID(h.graph.Reduce(cut)))}
		cut, _ = h.numbered(a.Revocation.Cut)
		if len(cut) > 0 {
			a.Revocation.CutAmendments = p.roster.Latest(h.amendmentsIn(cut))
		}
	}

	if err := h.checkAmendment(d.author, a, p.frontier); err != nil {
		return nil, err
	}
	return a, p.checkEffect(d.author, a)
}

// cutAt returns the cut of a removal. An amendment follows no locked commit, so its cut cannot hold one: a manager's is
// raised only to a horizon that this replica shows.
func (d *Doc) cutAt(ids []commit.ID) ([]int, error) {
	h, p := d.history, d.history.private
	cut, err := d.version(ids)
	switch {
	case err != nil:
		return nil, err
	case slices.ContainsFunc(cut, p.isLocked):
		return nil, ErrLocked
	case len(cut) == 0 || d.Role(d.author) >= commit.Owner:
		return cut, nil
	}
	if z := h.best(func(z *ballot) bool { return z.InEffect() && !p.isLocked(z.At) }); z != nil {
		cut = append(cut, z.At)
	}
	return slices.Compact(slices.Sorted(slices.Values(cut))), nil
}

// checkEffect refuses an amendment that would be accepted, but not do all that it says.
func (p *privateHistory) checkEffect(author commit.Author, a *commit.Amendment) error {
	trial := p.roster.Clone()
	trial.Add(authority.Entry{Author: author, Amendment: a})
	after := trial.View(trial.All())
	if after.Power(trial.Len()-1) < commit.Write {
		return fmt.Errorf("author %s was removed: %w", author, ErrRole)
	}
	r := a.Revocation
	if r == nil {
		return nil
	}
	for _, m := range after.Members() {
		if r.Names(m.Card) && !slices.Contains(a.Grants, m.Grant) {
			return fmt.Errorf("remove %s: only a higher role can remove a member, and only the recovery key an owner: %w", m.Card.Device, ErrRole)
		}
	}
	if !after.Effective().Has(trial.Len() - 1) {
		return ErrMember
	}
	return nil
}

// AmendmentCount returns the number of Amendments. The members change only when it does.
func (d *Doc) AmendmentCount() int {
	if p := d.history.private; p != nil {
		return p.roster.Len()
	}
	return 0
}

// RemovalProof returns the amendments that show a former member its removal, parents first: its grants, the revocations
// that end them, and their ancestors. They reveal nothing that follows the removal. The result is nil for a member, and
// for a device that never was one.
func (d *Doc) RemovalProof(device commit.Author) []block.Block {
	p := d.history.private
	if p == nil || !p.granted[device] || d.Role(device) != commit.None {
		return nil
	}
	r := &p.roster
	var shown authority.Set
	var cards []commit.Card
	for i := range r.Len() {
		for _, g := range r.Entry(i).Grants {
			if g.Card.Device == device {
				shown, cards = shown.Union(r.Entry(i).Past()), append(cards, g.Card)
			}
		}
	}
	effective := p.now().Effective()
	for i := range r.Len() {
		e := r.Entry(i)
		if !effective.Has(i) || !slices.ContainsFunc(cards, e.Revocation.Names) {
			continue
		}
		shown = shown.Union(e.Past())
		if r.View(shown).Role(device) == commit.None {
			return blocksOf(r, shown)
		}
	}
	return nil // its invitation is void, which only the removal of another member shows
}

func blocksOf(r *authority.Roster, s authority.Set) (list []block.Block) {
	for i := range r.Len() {
		if s.Has(i) {
			list = append(list, r.Entry(i).Block)
		}
	}
	return list
}
