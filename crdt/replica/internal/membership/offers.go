package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// ErrCancelled refuses a ticket from before a removal or demotion.
var ErrCancelled = fmt.Errorf("%w: the removal of a member has cancelled it", carrier.ErrRedeemed)

// ErrHasRole means that a ticket would grant nothing new.
var ErrHasRole = errors.New("the role is already granted")

// PutOffer stores the offer of a new ticket.
func PutOffer(ctx context.Context, d *stored.Doc, o store.Offer) error {
	d.Set().ListLock.Lock() // held across I/O, so that nothing is written for a forgotten document
	defer d.Set().ListLock.Unlock()
	if d.Forgotten() {
		return fmt.Errorf("share %s: %w", d.ID(), store.ErrUnknown)
	}
	return d.Set().Store.PutOffer(context.WithoutCancel(ctx), d.ID(), o)
}

// Withdraw cancels the ticket with a secret, which may be nil.
func Withdraw(ctx context.Context, d *stored.Doc, secret *[32]byte) error {
	turn, err := d.TakeTurn(ctx) // excludes a redemption
	if err != nil {
		return err
	}
	defer turn.End()
	if secret == nil {
		return fmt.Errorf("%w: it only locates the document; remove the member instead", carrier.ErrRedeemed)
	}
	o, err := d.Set().Store.Offer(ctx, d.ID(), *secret)
	switch {
	case errors.Is(err, store.ErrNoOffer):
		return fmt.Errorf("%w of this device: only its issuer can withdraw it", ticket.ErrTicket)
	case err != nil:
		return err
	case o.RedeemedBy != nil:
		return fmt.Errorf("%w: device %s has used it; remove that member instead", carrier.ErrRedeemed, *o.RedeemedBy)
	}
	o.Expires = time.Unix(0, 0)
	return d.Set().Store.PutOffer(ctx, d.ID(), o)
}

// ClaimOffer checks that a ticket is valid for an author, and calls grant while it holds the turn. grant writes the
// offer together with its commit, or returns ErrHasRole; used means that the author has claimed the ticket before.
func ClaimOffer(ctx context.Context, d *stored.Doc, author commit.Author, secret [32]byte, grant func(turn stored.Turn, o *store.Offer, used bool) error) error {
	turn, err := d.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer turn.End()
	o, err := d.Set().Store.Offer(ctx, d.ID(), secret)
	if err != nil {
		return err
	}
	used := o.RedeemedBy != nil
	usedByOther := used && *o.RedeemedBy != author
	if usedByOther || time.Now().After(o.Expires) {
		return carrier.ErrRedeemed
	}
	o.RedeemedBy = &author
	if err := grant(turn, &o, used); !errors.Is(err, ErrHasRole) {
		return err
	}
	if used {
		return nil
	}
	return d.Set().Store.PutOffer(ctx, d.ID(), o)
}

// ClaimCard grants a card's device the role of a ticket, which is marked as used in the same write.
func ClaimCard(ctx context.Context, d *stored.Doc, card commit.Card, secret [32]byte) error {
	return ClaimOffer(ctx, d, card.Device, secret, func(turn stored.Turn, o *store.Offer, used bool) error {
		_, err := changeInTurn(ctx, turn, func(m *Amending) error {
			members := roster.Of(m.Core)
			old, known := members.Filter(roster.IsPersonal).Find(card.Device)
			isLeaving := known && len(m.leavingGrants(card.Device)) > 0
			switch {
			case old.Role >= o.Role && (used || !isLeaving):
				return ErrHasRole
			case used:
				return carrier.ErrRedeemed
			case roster.Revocations(m.Core) != o.Revocations:
				return ErrCancelled
			case known:
				card = old.Card // it stays with its person
			default:
				if err := checkPerson(members, card); err != nil {
					return err
				}
			}

			if old.Role < o.Role {
				if err := m.grant(commit.Grant{Card: card, Role: o.Role}); err != nil {
					return err
				}
				m.Offer = o
			}
			if err := m.cancelLeaving(card.Device); err != nil {
				return err
			}
			m.Offer = o
			return nil
		})
		return err
	})
}
