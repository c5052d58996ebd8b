package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrPerson means that a contact card claims to be a further device of a member. Any device can claim that, so ask the
// member before calling [Doc.AddDevice].
var ErrPerson = membership.ErrPerson

// ErrCut means that a device was removed with a cut. A writer's edits are all valid, so a role above Read would restore
// those that the cut has voided. [Doc.Revive] accepts that.
var ErrCut = membership.ErrCut

// InviteCard gives a device a role in a private document, and the keys to all its history. It needs no network: the
// device can then get the document from any member or keeper, or from an export. The ticket locates the document, and
// is of no use to another device. For a device that is a member already, InviteCard changes the role, as SetRole does.
//
// The error is [ErrPerson] if the card claims a member's person, [ErrCut] if the role would restore voided edits, and
// [crdt.ErrRole] unless this device manages the document and has at least that role.
func (d *Doc) InviteCard(ctx context.Context, card commit.Card, role commit.Role) (Ticket, error) {
	if err := d.prepareDemotion(ctx, card.Device, role); err != nil {
		return Ticket{}, err
	}
	return d.inviteWith(ctx, card.Device, func(m *membership.Amending) error { return m.Invite(card, role) })
}

// Revive is InviteCard for a device that was removed with a cut. With a role above Read, the edits that the cut has
// voided become valid again, unless a compaction has made that final. Its voided invitations stay void.
func (d *Doc) Revive(ctx context.Context, card commit.Card, role commit.Role) (Ticket, error) {
	_, err := membership.Change(ctx, &d.stored, func(m *membership.Amending) error { return m.Revive(card, role) })
	if err != nil {
		return Ticket{}, err
	}
	return d.InviteCard(ctx, card, role)
}

// AddDevice is InviteCard for a further device of a member, which gets that person's role, but at most Manage. Managers
// add the devices of readers this way; all others link their own: see [Replica.Link]. The error is [crdt.ErrMember] if
// the card names no member's person.
func (d *Doc) AddDevice(ctx context.Context, card commit.Card) (Ticket, error) {
	return d.inviteWith(ctx, card.Device, func(m *membership.Amending) error { return m.AddDevice(card) })
}

func (d *Doc) inviteWith(ctx context.Context, device commit.Author, f func(*membership.Amending) error) (Ticket, error) {
	if _, err := membership.Change(ctx, &d.stored, f); err != nil {
		return Ticket{}, err
	}
	return d.privateTicket(context.WithoutCancel(ctx), device, nil) // the role is granted
}

// SetRole changes a person's role in a document. The argument who is the key of the person or of one of the
// devices. Only that device becomes an owner; the others become managers. None removes the person, as Remove does.
//
// A demotion ends the old grants and makes new ones in one commit, and so needs a higher role than the person's. The
// person's work stays, as after Remove. SetRole returns the zero ID if nothing had to change.
//
// In a public document it is [crdt.Tx.Grant], but fetches a writer's work as Remove does before it takes that role.
func (d *Doc) SetRole(ctx context.Context, who commit.Author, role commit.Role) (commit.ID, error) {
	if p, ok := d.version.(*publicDoc); ok {
		return p.setRole(ctx, who, role)
	}
	if role == commit.None {
		removal, err := d.Remove(ctx, who, RemoveOptions{})
		return removal.Commit, err
	}
	if err := membership.CheckRole(role); err != nil {
		return commit.ID{}, fmt.Errorf("change the role of %s in %s: %w", who, d.id, err)
	}
	if err := d.prepareDemotion(ctx, who, role); err != nil {
		return commit.ID{}, err
	}
	return membership.Change(ctx, &d.stored, func(m *membership.Amending) error { return m.SetRole(who, role, false) })
}

// prepareDemotion is prepareDeparture if a member has a higher role than the given one.
func (d *Doc) prepareDemotion(ctx context.Context, who commit.Author, role commit.Role) error {
	x := departure.Plan{Who: who, Demotion: true}
	demotes, _ := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return x.Leaving(s.Core).Highest() > role }) // the caller gets the same error later
	if !demotes {
		return nil
	}
	return d.prepareDeparture(ctx, x)
}
