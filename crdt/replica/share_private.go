package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// The reason for refusing a private document's ticket follows the status, in one byte.
const (
	refusedInvalid byte = iota
	refusedCancelled
	refusedPerson
	refusedCut
)

// invite only changes the role of a member's device, since a new one needs its contact card.
func (d *privateDoc) invite(ctx context.Context, device commit.Author, role commit.Role) (Ticket, error) {
	members, err := d.stored.Devices(ctx)
	if err != nil {
		return Ticket{}, err
	}
	m, ok := roster.List(members).Filter(roster.IsPersonal).Find(device)
	if !ok {
		return Ticket{}, fmt.Errorf("invite %s to %s: a private document needs the device's contact card (doc invite, Doc.InviteCard): %w", device, d.id, crdt.ErrVersion)
	}
	return d.InviteCard(ctx, m.Card, max(role, commit.Read))
}

func (d *privateDoc) share(ctx context.Context, role commit.Role) (Ticket, error) {
	return d.issue(ctx, max(role, commit.Read), TicketLife)
}

// issue returns a ticket that can be redeemed for a time.
func (d *privateDoc) issue(ctx context.Context, role commit.Role, life time.Duration) (Ticket, error) {
	if err := membership.CheckRole(role); err != nil {
		return Ticket{}, fmt.Errorf("share %s: %w", d.id, err)
	}
	if d.replica.o.Host == nil {
		return Ticket{}, fmt.Errorf("share %s: %w", d.id, ErrOffline)
	}
	if err := d.stored.CheckRemoved(); err != nil {
		return Ticket{}, err
	}

	// The offer records the number of revocations so far, by which a later one cancels the ticket.
	o := store.Offer{Role: role, Expires: time.Now().Add(life)}
	rand.Read(o.Secret[:]) // it never fails
	var mine commit.Role
	err := d.stored.Use(ctx, func(s *stored.State) error {
		mine, o.Revocations = s.Core.Role(d.replica.author), roster.Revocations(s.Core)
		return membership.CheckOwnMembers(s.Core)
	})
	if err != nil {
		return Ticket{}, err
	}
	if mine < max(role, commit.Manage) {
		return Ticket{}, d.stored.ExplainRole(ctx, fmt.Errorf("share %s: only a manager invites, and only an owner invites owners: %w", d.id, crdt.ErrRole))
	}

	t, err := d.privateTicket(ctx, commit.Author{}, &o.Secret)
	if err == nil {
		err = membership.PutOffer(ctx, &d.stored, o)
	}
	if err != nil {
		return Ticket{}, err
	}
	return t, nil
}

// privateTicket returns a ticket for an invited device, or one with a secret. Offline, it has no addresses of the issuer.
func (d *Doc) privateTicket(ctx context.Context, invitee commit.Author, secret *[32]byte) (t Ticket, err error) {
	r := d.replica
	t = Ticket{Doc: d.id, Secret: secret, Encrypted: true, Link: d.isIndex()}
	t.Peer.ID = roster.Peer(r.author)
	if h := r.o.Host; h != nil {
		t.Peer.Addrs = ticket.Choose(h.Addrs(), ticket.Preference{Default: ticket.DefaultIPs(), Local: ticket.LocalIPs()})
	}
	if t.Heads, err = stored.Query(ctx, &d.stored, func(s *stored.State) []commit.ID { return s.Core.LatestAmendments() }); err != nil {
		return Ticket{}, err
	}
	if t.Others, err = d.suppliers(ctx, invitee); err != nil {
		return Ticket{}, err
	}
	t.Heads = t.Heads[:min(len(t.Heads), ticket.HeadsMax)]
	return t.clone(), nil
}

// suppliers returns the members that a ticket names besides its issuer: keepers, then connected members, and then
// others without addresses, to which the ticket's holder may be connected.
func (d *Doc) suppliers(ctx context.Context, invitee commit.Author) ([]peer.AddrInfo, error) {
	list, err := d.Keepers(ctx)
	if err != nil {
		return nil, err
	}
	members, err := d.stored.Devices(ctx)
	if err != nil {
		return nil, err
	}
	named := func(p peer.ID) bool {
		return slices.ContainsFunc(list, func(o peer.AddrInfo) bool { return o.ID == p })
	}
	for _, p := range roster.List(members).Connected(d.replica.o.Host) {
		addrs := ticket.Choose(d.replica.o.Host.Peerstore().Addrs(p), ticket.Preference{})
		if len(addrs) > 0 && !named(p) {
			list = append(list, peer.AddrInfo{ID: p, Addrs: addrs})
		}
	}
	for _, m := range roster.List(members).Filter(roster.IsPersonal) {
		p := roster.Peer(m.Card.Device)
		if len(list) < ticket.OthersMax && m.Card.Device != d.replica.author && m.Card.Device != invitee && !named(p) {
			list = append(list, peer.AddrInfo{ID: p})
		}
	}
	return list[:min(len(list), ticket.OthersMax)], nil
}

// redeemCard grants a peer the role of a private document's ticket, and answers it.
func (d *privateDoc) redeemCard(ctx context.Context, st *stream.Stream, from peer.ID, secret [32]byte, card *commit.Card) error {
	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()

	// A device redeems a ticket with its own card. Without a secret, a member may instead present another device's
	// card: see unite.
	err := store.ErrNoOffer
	switch author, _ := roster.Device(from); {
	case card == nil || card.Verify() != nil:
	case author == card.Device:
		err = membership.ClaimCard(ctx, &d.stored, *card, secret)
	case secret == [32]byte{} && d.mesh.IsMember(from):
		err = membership.Unite(ctx, &d.stored, author, *card)
	}

	// Turn the outcome into an answer. Only an unexpected error gets none.
	answer := []byte{byte(wire.Refused), refusedInvalid}
	switch {
	case err == nil:
		answer = []byte{byte(wire.OK)}
	case errors.Is(err, store.ErrNoOffer), errors.Is(err, ErrUnknown): // a stranger cannot tell whether the document is here
		answer = []byte{byte(wire.Unknown)}
	case errors.Is(err, membership.ErrCancelled):
		answer[1] = refusedCancelled
	case errors.Is(err, ErrCut):
		answer[1] = refusedCut
		d.replica.log.Warn("ticket refused: it would restore edits that a cut has voided", "doc", d.id, "peer", from)
	case errors.Is(err, ErrPerson):
		answer[1] = refusedPerson
		d.replica.log.Warn("ticket refused: the card claims to be a device of a member", "doc", d.id, "peer", from)
	case !errors.Is(err, ErrRedeemed) && !errors.Is(err, crdt.ErrRole):
		return err
	}
	_, err = st.Write(answer)
	return err
}

// Vouch asks a connected manager to make the grants that unite a reader's devices. The request redeems the zero secret
// with the other device's card, which earlier releases refuse.
func (h handle) Vouch(ctx context.Context, members roster.List, grants []commit.Grant) bool {
	ctx, cancel := context.WithTimeout(ctx, membersync.BriefTime)
	defer cancel()
	managers := members.Filter(func(m crdt.Device) bool { return m.Role >= commit.Manage })
	for _, g := range grants {
		granted := func(p peer.ID) bool {
			st, err := h.carrier.RequestOK(ctx, nil, p, wire.Request{Kind: wire.Redeem, Card: &g.Card})
			if err == nil {
				st.Release()
			}
			return err == nil
		}
		if !slices.ContainsFunc(managers.Connected(h.replica.o.Host), granted) {
			return false
		}
	}
	return true
}
