package app

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// Role is a member's permission. It prints as a word.
type Role = commit.Role

// The roles. Each includes those before it.
const (
	Read   = commit.Read
	Write  = commit.Write
	Manage = commit.Manage // invites members, and removes readers and writers
	Owner  = commit.Owner  // removes managers too
)

// Member is a person with a role in a document.
type Member struct {
	ID      string   // the person's key
	Role    Role     // the highest among the devices
	Devices []string // their keys
	Self    bool     // this device is among them
	Name    string   // from [Doc.SetName], or ""
}

// Members returns the members, sorted by ID. Keepers and the recovery key are omitted, as is this member once the device
// has heard of its removal.
func (d *Doc[T]) Members(ctx context.Context) (members []Member, err error) {
	devices, err := d.doc.Devices(ctx)
	if err != nil {
		return nil, err
	}
	byID := make(map[commit.Person]int)
	for _, device := range devices {
		if device.Keeper || device.Role == commit.Recovery {
			continue
		}
		i, ok := byID[device.Card.Person]
		if !ok {
			i, byID[device.Card.Person] = len(members), len(members)
			members = append(members, Member{ID: device.Card.Person.String()})
		}
		m := &members[i]
		m.Role, m.Devices = max(m.Role, device.Role), append(m.Devices, device.Card.Device.String())
		m.Self = m.Self || device.Card.Device == d.app.docs.Author()
	}
	if err := d.readNames(ctx, members); err != nil {
		return nil, err
	}
	if _, removed := d.doc.Removed(); removed { // this copy lacks the removal
		members = slices.DeleteFunc(members, func(m Member) bool { return m.Self })
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, nil
}

// Invite returns a ticket for [Join]. It is secret: the first device to redeem it within a week gets the role. This
// device must be online then.
func (d *Doc[T]) Invite(ctx context.Context, role Role) (ticket string, err error) {
	return d.share(ctx, node.DocShareOptions{Role: role})
}

// InviteCard gives a role to the device with this [App.Card] at once, even offline. Only that device can use the
// ticket, and any member or keeper can serve it.
func (d *Doc[T]) InviteCard(ctx context.Context, card string, role Role) (ticket string, err error) {
	c, err := commit.ParseCard(card)
	if err != nil {
		return "", fmt.Errorf("invite to %s: %w", d.doc.ID(), err)
	}
	return d.share(ctx, node.DocShareOptions{Role: role, Card: &c})
}

func (d *Doc[T]) share(ctx context.Context, o node.DocShareOptions) (string, error) {
	o.Internet = d.app.internet
	t, err := d.app.node.ShareDoc(ctx, d.ID(), o)
	if err != nil {
		return "", err
	}
	return t.String(), nil
}

// Withdraw cancels one ticket that this device has issued with [Doc.Invite] or [App.LinkDevice]. The error is
// [ErrRedeemed] if it has made a member already.
func (a *App) Withdraw(ctx context.Context, ticket string) error {
	t, err := replica.ParseTicket(ticket)
	if err != nil {
		return err
	}
	return a.docs.Withdraw(ctx, t)
}

// SetRole changes the role of the member with this ID. A demotion keeps the member's edits as Remove does.
func (d *Doc[T]) SetRole(ctx context.Context, member string, role Role) error {
	who, err := parseMember(member)
	if err == nil {
		_, err = d.doc.SetRole(ctx, who, role)
	}
	return err
}

// Remove removes the member with this ID, with all devices. The member keeps the edits that it has received, and can
// read no later one. It needs a higher role than the member's. The member's edits stay if a remaining writer or keeper has
// accepted them, even one that is away now: see [Doc.LateWork]. It first fetches those that only readers or the member
// have, as [replica.Doc.Remove] describes, and then the attachments: see [Doc.Revoke].
func (d *Doc[T]) Remove(ctx context.Context, member string) error {
	return d.SetRole(ctx, member, commit.None)
}

// RevokeOptions are the terms of [Doc.Revoke].
type RevokeOptions struct {
	Device bool // the ID is that of one device, and the member's other devices stay
	// Cut, unless it is "", is the version after which the member's work is discarded, such as [LateWork.Cut]. The member
	// may have been removed before.
	Cut string
}

// Revoked is the outcome of [Doc.Revoke].
type Revoked struct {
	Invited []string // the devices that a removed one had invited; they stay
	Missing []Blob   // attachments that are lost, unless a remaining member or keeper has them
}

func revokedOf(r replica.Removal) Revoked {
	return Revoked{deviceKeys(r.Invited), r.Missing}
}

// Revoke is Remove with options and an outcome.
func (d *Doc[T]) Revoke(ctx context.Context, id string, o RevokeOptions) (Revoked, error) {
	who, err := parseMember(id)
	if err != nil {
		return Revoked{}, err
	}
	cut, err := parseCut(o.Cut)
	if err != nil {
		return Revoked{}, err
	}
	removal, err := d.doc.Remove(ctx, who, replica.RemoveOptions{Device: o.Device, Cut: cut})
	return revokedOf(removal), err
}

func parseMember(id string) (who commit.Author, err error) {
	key, err := hex.DecodeString(id)
	if err != nil || len(key) != len(who) {
		return who, fmt.Errorf("member %.80q: %w; use an ID from Doc.Members or App.Devices", id, ErrNotFound)
	}
	return commit.Author(key), nil
}

// AddKeeper makes the peer at a multiaddr, with /p2p/ID, store and forward the document without reading it.
func (d *Doc[T]) AddKeeper(ctx context.Context, addr string) error {
	keeper, err := parsePeer("keeper address", addr)
	if err != nil {
		return err
	}
	return d.doc.AddKeeper(ctx, keeper)
}

// parsePeer parses a multiaddr with a peer ID. The noun names it in the error.
func parsePeer(noun, addr string) (peer.AddrInfo, error) {
	p, err := peer.AddrInfoFromString(addr)
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("read %s %q, which must end in /p2p/ID: %w", noun, addr, err)
	}
	return *p, nil
}
