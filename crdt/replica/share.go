package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Invite grants author a role and returns a ticket that locates the document. Demoting the last
// manager fails with [crdt.ErrRole].
//
// A private document needs more than the author's key, so there Invite only changes the role of a member's device: use
// InviteCard.
func (d *Doc) Invite(ctx context.Context, author commit.Author, role commit.Role) (Ticket, error) {
	if err := d.stored.Alive(); err != nil {
		return Ticket{}, err
	}
	return d.version.invite(ctx, author, role)
}

// Share issues a ticket. For Write or Manage, which only a manager can grant, the first peer to
// redeem it at this node within [TicketLife] gets the role. A ticket for a lower role lets any
// holder read, and does not expire.
//
// Every ticket of a private document is redeemed, one for Read too, and only a manager issues it. An owner may grant
// Owner. Any removal or demotion that this node hears of cancels the ticket.
func (d *Doc) Share(ctx context.Context, role commit.Role) (Ticket, error) {
	if err := d.stored.Alive(); err != nil {
		return Ticket{}, err
	}
	return d.version.share(ctx, role)
}

// Withdraw cancels one ticket from [Doc.Share] or [Replica.Link]. The error is [ErrRedeemed] if it has granted its role
// already, and [ErrTicket] unless this device has issued it.
func (r *Replica) Withdraw(ctx context.Context, t Ticket) error {
	d, err := r.Lookup(t.Doc)
	if err == nil {
		err = d.withdraw(ctx, t.Secret)
	}
	if err != nil {
		return fmt.Errorf("withdraw ticket: %w", err)
	}
	return nil
}

func (d *Doc) withdraw(ctx context.Context, secret *[32]byte) error {
	turn, err := d.stored.TakeTurn(ctx) // excludes a redemption
	if err != nil {
		return err
	}
	defer turn.End()
	if secret == nil {
		return fmt.Errorf("%w: it only locates the document; remove the member instead", ErrRedeemed)
	}
	o, err := d.replica.store.Offer(ctx, d.id, *secret)
	switch {
	case errors.Is(err, store.ErrNoOffer):
		return fmt.Errorf("%w of this device: only its issuer can withdraw it", ErrTicket)
	case err != nil:
		return err
	case o.RedeemedBy != nil:
		return fmt.Errorf("%w: device %s has used it; remove that member instead", ErrRedeemed, *o.RedeemedBy)
	}
	o.Expires = time.Unix(0, 0)
	return d.replica.store.PutOffer(ctx, d.id, o)
}

func (d *Doc) putOffer(ctx context.Context, o store.Offer) error {
	d.replica.set.ListLock.Lock() // held across I/O, so that nothing is written for a forgotten document
	defer d.replica.set.ListLock.Unlock()
	if d.stored.Forgotten() {
		return fmt.Errorf("share %s: %w", d.id, ErrUnknown)
	}
	return d.replica.store.PutOffer(context.WithoutCancel(ctx), d.id, o)
}

// errHasRole means that a ticket would grant nothing new.
var errHasRole = errors.New("the role is already granted")

// claimOffer checks that a ticket is valid for an author, and calls grant while it holds the turn. grant writes the
// offer together with its commit, or returns errHasRole; used means that the author has claimed the ticket before.
func (d *Doc) claimOffer(ctx context.Context, author commit.Author, secret [32]byte, grant func(turn stored.Turn, o *store.Offer, used bool) error) error {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer turn.End()
	o, err := d.replica.store.Offer(ctx, d.id, secret)
	if err != nil {
		return err
	}
	used := o.RedeemedBy != nil
	usedByOther := used && *o.RedeemedBy != author
	if usedByOther || time.Now().After(o.Expires) {
		return ErrRedeemed
	}
	o.RedeemedBy = &author
	if err := grant(turn, &o, used); !errors.Is(err, errHasRole) {
		return err
	}
	if used {
		return nil
	}
	return d.replica.store.PutOffer(ctx, d.id, o)
}
