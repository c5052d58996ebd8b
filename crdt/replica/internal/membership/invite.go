package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ErrPerson means that a contact card claims to be a further device of a member.
var ErrPerson = errors.New("the card claims to be a device of an existing member")

// ErrCut means that a device was removed with a cut.
var ErrCut = errors.New("the device was removed with a cut, and letting it write would restore its voided edits")

// checkCuts refuses grants that would restore edits.
func (m *Amending) checkCuts(grants ...commit.Grant) error {
	for _, g := range grants {
		if roster.Revives(m.Core, g) {
			return fmt.Errorf("give %s the role %s in %s: %w", g.Card.Device, g.Role, m.Core.ID(), ErrCut)
		}
	}
	return nil
}

func (m *Amending) grant(g commit.Grant) error {
	if err := m.checkCuts(g); err != nil {
		return err
	}
	return m.Amend(crdt.Amendment{Grants: []commit.Grant{g}})
}

// CheckRole refuses a role that no invitation gives.
func CheckRole(role commit.Role) error {
	if role < commit.Read || role > commit.Owner {
		return fmt.Errorf("role %s: use Read, Write, Manage or Owner: %w", role, commit.ErrMalformed)
	}
	return nil
}

// checkPerson refuses a card that a list of members, or a removal, would confuse with another member.
func checkPerson(r roster.List, card commit.Card) error {
	for _, m := range r {
		same := m.Card.Person == card.Person || commit.Person(m.Card.Device) == card.Person || m.Card.Person == commit.Person(card.Device)
		if same && m.Card.Device != card.Device {
			return fmt.Errorf("%w, %s", ErrPerson, m.Card.Person)
		}
	}
	return nil
}

// SetRole changes the role of a person, or of one device: see replica.Doc.SetRole.
func (m *Amending) SetRole(who commit.Author, role commit.Role, oneDevice bool) error {
	x, err := roster.Target(m.Core, who, oneDevice)
	if err != nil {
		return err
	}
	devices := roster.Of(m.Core).Named(x).Filter(roster.IsPersonal)
	if len(devices) == 0 {
		return fmt.Errorf("change the role of %s in %s: it is removed, a keeper or the recovery key: %w", who, m.Core.ID(), crdt.ErrMember)
	}

	// An ID of a person stands for that person's first device. Only the named device can become an owner: the others
	// become managers at most.
	if !devices.Has(who) {
		who = devices[0].Card.Device
	}
	var grants []commit.Grant
	for _, old := range devices {
		g := commit.Grant{Card: old.Card, Role: role}
		if old.Card.Device != who {
			g.Role = min(role, commit.Manage)
		}
		grants = append(grants, g)
	}
	if err := m.checkCuts(grants...); err != nil {
		return err
	}

	// A demotion must revoke the old grants. A promotion only adds those that raise a role.
	if devices.Highest() > role {
		return roster.Revoke(m.Core, m.Amend, x, grants)
	}
	grants = slices.DeleteFunc(grants, func(g commit.Grant) bool { return m.Core.Role(g.Card.Device) >= g.Role })
	if len(grants) == 0 {
		return nil
	}
	return m.Amend(crdt.Amendment{Grants: grants})
}

// Invite gives a device a role, or changes the one that it has.
func (m *Amending) Invite(card commit.Card, role commit.Role) error {
	if err := CheckRole(role); err != nil {
		return fmt.Errorf("invite %s to %s: %w", card.Device, m.Core.ID(), err)
	}
	members := roster.Of(m.Core)
	if old, ok := members.Find(card.Device); ok && !old.Keeper {
		if err := m.SetRole(card.Device, role, true); err != nil {
			return err
		}
		return m.cancelLeaving(card.Device)
	}
	if err := checkPerson(members, card); err != nil {
		return fmt.Errorf("invite %s to %s: %w", card.Device, m.Core.ID(), err)
	}
	return m.grant(commit.Grant{Card: card, Role: role})
}

// leavingGrants returns the grants that cancel the requests of a member's devices to leave a workspace. They repeat the roles.
func (m *Amending) leavingGrants(device commit.Author) (grants []commit.Grant) {
	if kind, _ := workspace.Of(m.Core); kind != workspace.Index {
		return nil
	}
	team := workspace.TeamOf(m.Core)
	invited, _ := team.Members.Find(device)
	for _, d := range team.Members.Of(invited.Card.Person) {
		if d.Card.Device != m.Device && team.HasAsked(d.Card.Device) {
			grants = append(grants, commit.Grant{Card: d.Card, Role: d.Role})
		}
	}
	return grants
}

// cancelLeaving keeps a member who has asked to leave, and is invited again.
func (m *Amending) cancelLeaving(device commit.Author) error {
	grants := m.leavingGrants(device)
	if len(grants) == 0 {
		return nil
	}
	return m.Amend(crdt.Amendment{Grants: grants})
}

// Revive makes a grant that restores edits which a cut has voided. It makes no other.
func (m *Amending) Revive(card commit.Card, role commit.Role) error {
	g := commit.Grant{Card: card, Role: role}
	if CheckRole(role) != nil || !roster.Revives(m.Core, g) {
		return nil
	}
	if err := checkPerson(roster.Of(m.Core), card); err != nil && !roster.Everyone(m.Core).Of(card.Person).Has(card.Device) {
		return fmt.Errorf("invite %s to %s: %w", card.Device, m.Core.ID(), err)
	}
	return m.Amend(crdt.Amendment{Grants: []commit.Grant{g}})
}

// AddDevice gives a further device of a member that person's role, but at most Manage.
func (m *Amending) AddDevice(card commit.Card) error {
	own := roster.Of(m.Core).Of(card.Person).Filter(roster.IsPersonal)
	if len(own) == 0 {
		return fmt.Errorf("add device %s to %s: its person, %s: %w", card.Device, m.Core.ID(), card.Person, crdt.ErrMember)
	}
	if own.Has(card.Device) {
		return m.cancelLeaving(card.Device)
	}
	return m.grant(commit.Grant{Card: card, Role: min(own.Highest(), commit.Manage)})
}

// Unite gives a reader the person on its card, for which a device of that person has vouched. It changes no role. A
// device gets each person only once; otherwise two readers could use up the document's limit on amendments.
func Unite(ctx context.Context, d *stored.Doc, voucher commit.Author, card commit.Card) error {
	_, err := Change(ctx, d, func(m *Amending) error {
		members := roster.Of(m.Core).Filter(roster.IsPersonal)
		switch old, _ := members.Find(card.Device); {
		case old.Role != commit.Read || !members.Of(card.Person).Has(voucher):
			return crdt.ErrRole
		case roster.Everyone(m.Core).Of(card.Person).Has(card.Device):
			return nil
		}
		return m.Amend(crdt.Amendment{Grants: []commit.Grant{{Card: card, Role: commit.Read}}})
	})
	return err
}
