package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// join holds no ticket for later, since nothing of a private document is readable without a role.
func (x *privateShelf) join(ctx context.Context, t Ticket, name string) (*Doc, error) {
	r := x.replica
	if err := r.dropPlaceholder(ctx, t.Doc); err != nil {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	d, err := r.findOrCheckVacancy(t.Doc, name, x)
	if err != nil && !errors.Is(err, errPurging) {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}
	if d == nil {
		d = newDoc(r, t.Doc, name, x) // unregistered, so that a refusal leaves nothing on disk
	}

	away := d.presentTicket(ctx, t)
	switch {
	case r.isFinalFailure(ctx, t, away):
		return nil, away
	case away != nil && t.Secret != nil:
		return nil, fmt.Errorf("%w; only its issuer can redeem the ticket of a private document: try again later, or have this device invited by its contact card", away)
	}

	// Fetch from the issuer, and failing that from the other members that the ticket names.
	joined, err := r.obtain(ctx, t.Doc, name, func(d *privateDoc, isNew bool) error {
		if away == nil {
			away = d.carrier.Fetch(ctx, nil, t.Peer)
		}
		if away != nil && ctx.Err() == nil {
			away = d.fetchFromOthers(ctx, t, away, isNew)
		}
		if carrier.IsRefusal(away) {
			return fmt.Errorf("%w; the ticket may be for another device, or this one was removed: %w", away, crdt.ErrRole)
		}
		if err := cmp.Or(away, membership.CheckMember(ctx, &d.stored)); err != nil {
			return err
		}

		for _, p := range t.Others {
			d.members.IntroduceMember(ctx, p)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return joined.Doc, nil
}

// fetchFromOthers gets the document from the other members that a ticket names; away is why its issuer did not supply it.
func (d *privateDoc) fetchFromOthers(ctx context.Context, t Ticket, away error, isNew bool) error {
	for _, p := range t.Others {
		if p.ID == d.replica.o.Host.ID() {
			continue
		}
		err := d.replica.station.WithPeer(ctx, p, func() error { return d.carrier.Fetch(ctx, nil, p) })
		if isNew { // also after a failure: a base may have arrived
			if err := d.checkHeads(ctx, p.ID, t.Heads); err != nil {
				return err
			}
		}
		if err == nil {
			return nil
		}
		away = fmt.Errorf("%w; member %s: %v", away, p.ID, err) // only the issuer's error is wrapped, since the caller branches on it
	}
	if !isNew && !carrier.IsRefusal(away) && d.Redeemed(ctx, t) {
		return nil // the document is here already, and syncs when a member appears
	}
	return away
}

// checkHeads refuses a base that was made on an older membership than the issuer's. A complete history proves itself.
func (d *privateDoc) checkHeads(ctx context.Context, from peer.ID, heads []commit.ID) error {
	return d.stored.Use(ctx, func(s *stored.State) error {
		if s.Core.Compacted() && slices.ContainsFunc(heads, func(id commit.ID) bool { return !s.Core.HasAmendment(id) }) {
			return fmt.Errorf("join document %s from member %s: %w", d.id, from, spaces.ErrStaleBase)
		}
		return nil
	})
}

// redemption includes this device's card, for which the issuer wraps the keys.
func (d *privateDoc) redemption(secret [32]byte) wire.Request {
	return wire.Request{Kind: wire.Redeem, Secret: secret, Card: new(d.replica.Card())}
}

// refusal takes Unknown for one too, since a stranger must not learn whether the issuer has the document.
func (d *privateDoc) refusal(status wire.Status, rest io.Reader) error {
	if status != wire.Refused && status != wire.Unknown {
		return nil
	}

	var reason [1]byte
	_, _ = io.ReadFull(rest, reason[:]) // without one, it stays refusedInvalid
	switch reason[0] {
	case refusedCancelled:
		return membership.ErrCancelled
	case refusedCut:
		return fmt.Errorf("%w for this device: %w; ask for a ticket to read, or for: p2pnode doc invite --revive", ErrRedeemed, ErrCut)
	case refusedPerson:
		return fmt.Errorf("%w for this device: %w; a manager adds it by its contact card: p2pnode doc invite --same-person", ErrRedeemed, ErrPerson)
	}
	return ErrRedeemed
}

// ticketState is always settled: see privateShelf.join.
func (d *privateDoc) ticketState(context.Context) (TicketState, error) { return TicketSettled, nil }

func (d *privateDoc) restoreTickets(ctx context.Context, from *store.Store) error {
	return d.replica.store.RestoreTickets(ctx, d.id, from)
}
