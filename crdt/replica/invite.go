package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrPerson means that a contact card claims to be a further device of a member. Any device can claim that, so ask the
// member before calling [Doc.AddDevice].
var ErrPerson = errors.New("the card claims to be a device of an existing member")

// ErrCut means that a device was removed with a cut. A writer's edits are all valid, so a role above Read would restore
// those that the cut has voided. [Doc.Revive] accepts that.
var ErrCut = errors.New("the device was removed with a cut, and letting it write would restore its voided edits")

// InviteCard gives a device a role in a private document, and the keys to all its history. It needs no network: the
// device can then get the document from any member or keeper, or from an export. The ticket locates the document, and
// is of no use to another device. For a device that is a member already, InviteCard changes the role, as SetRole does.
//
// The error is [ErrPerson] if the card claims a member's person, [ErrCut] if the role would restore voided edits, and
// [crdt.ErrRole] unless this device manages the document and has at least that role.
func (d *Doc) InviteCard(ctx context.Context, card commit.Card, role commit.Role) (Ticket, error) {
	short, err := d.prepareDemotion(ctx, card.Device, role)
	if err != nil {
		return Ticket{}, err
	}
	ticket, err := d.inviteWith(ctx, card.Device, func(m *amending) error {
		if err := checkRole(role); err != nil {
			return fmt.Errorf("invite %s to %s: %w", card.Device, d.id, err)
		}
		members := roster.Of(m.core)
		if old, ok := members.Find(card.Device); ok && !old.Keeper {
			return m.setRole(card.Device, role, true)
		}
		if err := checkPerson(members, card); err != nil {
			return fmt.Errorf("invite %s to %s: %w", card.Device, d.id, err)
		}
		return m.grant(commit.Grant{Card: card, Role: role})
	})
	return ticket, cmp.Or(err, unfetchedError(short.unfetched))
}

// Revive is InviteCard for a device that was removed with a cut. With a role above Read, the edits that the cut has
// voided become valid again, unless a compaction has made that final. Its voided invitations stay void.
func (d *Doc) Revive(ctx context.Context, card commit.Card, role commit.Role) (Ticket, error) {
	_, err := d.changeMembers(ctx, func(m *amending) error {
		g := commit.Grant{Card: card, Role: role}
		if checkRole(role) != nil || !roster.Revives(m.core, g) {
			return nil
		}
		if err := checkPerson(roster.Of(m.core), card); err != nil && !roster.Everyone(m.core).Of(card.Person).Has(card.Device) {
			return fmt.Errorf("invite %s to %s: %w", card.Device, d.id, err)
		}
		return m.amend(crdt.Amendment{Grants: []commit.Grant{g}})
	})
	if err != nil {
		return Ticket{}, err
	}
	return d.InviteCard(ctx, card, role)
}

// checkCuts refuses grants that would restore edits.
func (m *amending) checkCuts(grants ...commit.Grant) error {
	for _, g := range grants {
		if roster.Revives(m.core, g) {
			return fmt.Errorf("give %s the role %s in %s: %w", g.Card.Device, g.Role, m.core.ID(), ErrCut)
		}
	}
	return nil
}

func (m *amending) grant(g commit.Grant) error {
	if err := m.checkCuts(g); err != nil {
		return err
	}
	return m.amend(crdt.Amendment{Grants: []commit.Grant{g}})
}

// AddDevice is InviteCard for a further device of a member, which gets that person's role, but at most Manage. Managers
// add the devices of readers this way; all others link their own: see [Replica.Link]. The error is [crdt.ErrMember] if
// the card names no member's person.
func (d *Doc) AddDevice(ctx context.Context, card commit.Card) (Ticket, error) {
	return d.inviteWith(ctx, card.Device, func(m *amending) error {
		own := roster.Of(m.core).Of(card.Person).Filter(roster.IsPersonal)
		if len(own) == 0 {
			return fmt.Errorf("add device %s to %s: its person, %s: %w", card.Device, d.id, card.Person, crdt.ErrMember)
		}
		if own.Has(card.Device) {
			return nil
		}
		return m.grant(commit.Grant{Card: card, Role: min(own.Highest(), commit.Manage)})
	})
}

func (d *Doc) inviteWith(ctx context.Context, device commit.Author, f func(*amending) error) (Ticket, error) {
	if _, err := d.changeMembers(ctx, f); err != nil {
		return Ticket{}, err
	}
	return d.privateTicket(context.WithoutCancel(ctx), device, nil) // the role is granted
}

func checkRole(role commit.Role) error {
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

// SetRole changes a person's role in a private document. The argument who is the key of the person or of one of the
// devices. Only that device becomes an owner; the others become managers. None removes the person, as Remove does.
//
// A demotion ends the old grants and makes new ones in one commit, and so needs a higher role than the person's. The
// person's work stays: SetRole waits for it as Remove does, and returns an [UnfetchedError] with the commit if some has not
// arrived. It returns the zero ID if nothing had to change.
func (d *Doc) SetRole(ctx context.Context, who commit.Author, role commit.Role) (commit.ID, error) {
	if role == commit.None {
		removal, err := d.Remove(ctx, who, RemoveOptions{})
		return removal.Commit, cmp.Or(err, unfetchedError(removal.Unfetched))
	}
	if err := checkRole(role); err != nil {
		return commit.ID{}, fmt.Errorf("change the role of %s in %s: %w", who, d.id, err)
	}
	short, err := d.prepareDemotion(ctx, who, role)
	if err != nil {
		return commit.ID{}, err
	}
	id, err := d.changeMembers(ctx, func(m *amending) error { return m.setRole(who, role, false) })
	return id, cmp.Or(err, unfetchedError(short.unfetched))
}

// prepareDemotion is prepareDeparture if a member has a higher role than the given one.
func (d *Doc) prepareDemotion(ctx context.Context, who commit.Author, role commit.Role) (shortfall, error) {
	x := departure{who: who, demotion: true}
	demotes, _ := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return x.leaving(s.Core).Highest() > role }) // the caller gets the same error later
	if !demotes {
		return shortfall{}, nil
	}
	return d.prepareDeparture(ctx, x)
}

func (m *amending) setRole(who commit.Author, role commit.Role, oneDevice bool) error {
	x, err := roster.Target(m.core, who, oneDevice)
	if err != nil {
		return err
	}
	devices := roster.Of(m.core).Named(x).Filter(roster.IsPersonal)
	if len(devices) == 0 {
		return fmt.Errorf("change the role of %s in %s: it is removed, a keeper or the recovery key: %w", who, m.core.ID(), crdt.ErrMember)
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
		return roster.Revoke(m.core, m.amend, x, grants)
	}
	grants = slices.DeleteFunc(grants, func(g commit.Grant) bool { return m.core.Role(g.Card.Device) >= g.Role })
	if len(grants) == 0 {
		return nil
	}
	return m.amend(crdt.Amendment{Grants: grants})
}
