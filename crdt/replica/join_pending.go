package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// ErrRolePending accompanies [crdt.ErrRole] from an edit while the ticket is [TicketPending].
var ErrRolePending = errors.New("the role is pending until the ticket's issuer is online")

// TicketState is the state of a role-granting ticket that was opened while its issuer was
// offline.
type TicketState string

// The states of a ticket.
const (
	TicketSettled TicketState = ""        // no such ticket, or a role was granted since
	TicketPending TicketState = "pending" // will be redeemed when the issuer is reachable
	TicketRefused TicketState = "refused" // refused by the issuer; the document stays readable
)

// TicketState reports whether this node still awaits the role of the ticket it joined with.
func (d *Doc) TicketState(ctx context.Context) (TicketState, error) {
	if err := d.alive(); err != nil {
		return TicketSettled, err
	}
	h, err := d.replica.store.Held(ctx, d.id)
	if err != nil || h == nil {
		return TicketSettled, err
	}
	role, err := d.Role(ctx, d.replica.author)
	switch {
	case err != nil, role == commit.Manage, role > max(h.Role, commit.Read):
		return TicketSettled, err
	case h.Ticket == "":
		return TicketRefused, nil
	}
	return TicketPending, nil
}

// explainRole adds the likely cause and a remedy to an error for lack of a role, such as the state of a held ticket.
func (d *Doc) explainRole(ctx context.Context, err error) error {
	if d.private {
		return d.explainPrivate(ctx, err)
	}
	if !errors.Is(err, crdt.ErrRole) {
		return err
	}
	switch state, _ := d.TicketState(ctx); state { // if this fails, err is still correct without the detail
	case TicketPending:
		return fmt.Errorf("%w: %w", err, ErrRolePending)
	case TicketRefused:
		return fmt.Errorf("%w: %w", err, ErrRedeemed)
	}
	return d.explainRemoval(ctx, err)
}

// holdTicket stores a ticket, in place of any other, and schedules its redemption.
func (d *Doc) holdTicket(ctx context.Context, t Ticket) error {
	role, err := d.Role(ctx, d.replica.author)
	if err != nil {
		return err
	}
	if err := d.syncer.Remember(ctx, t.Peer); err != nil {
		return err
	}
	for len(t.String()) > ticketSizeMax && len(t.Peer.Addrs) > 0 { // a longer ticket could not be parsed again
		t.Peer.Addrs = t.Peer.Addrs[:len(t.Peer.Addrs)-1]
	}
	if err := d.swapHeld(ctx, nil, &store.Held{Role: role, Ticket: t.String()}); err != nil {
		return err
	}
	d.topic.RedeemSoon()
	return nil
}

// swapHeld replaces the held ticket by next, which may be nil. If old is not nil, only that one is
// replaced.
func (d *Doc) swapHeld(ctx context.Context, old, next *store.Held) error {
	r := d.replica
	r.docsLock.Lock() // held across I/O, so that nothing is written for a forgotten document
	defer r.docsLock.Unlock()
	if err := d.alive(); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	now, err := r.store.Held(ctx, d.id)
	if old != nil && (now == nil || *now != *old) {
		return err
	}
	if err == nil && now == nil && next == nil {
		return nil
	}
	return r.store.SetHeld(ctx, d.id, next)
}

// redeemHeld makes one attempt to redeem the held ticket. It drops the ticket only after the grant is on disk here,
// since redeeming it twice does no harm.
func (d *Doc) redeemHeld(ctx context.Context) error {
	h, err := d.replica.store.Held(ctx, d.id)
	if err != nil || h == nil || h.Ticket == "" {
		return err
	}
	t, err := ParseTicket(h.Ticket)
	if err != nil {
		return err
	}
	d.topic.SetIssuer(t.Peer.ID)
	err = d.presentTicket(ctx, t)
	if isRefusal(err) {
		d.replica.log.Warn("ticket of document is refused", "doc", d.id, "peer", t.Peer.ID, "err", err)
		return d.swapHeld(ctx, h, &store.Held{Role: h.Role})
	}
	if err != nil {
		return err
	}
	if err := d.fetch(ctx, nil, t.Peer); err != nil {
		return err
	}
	d.replica.log.Info("ticket of document is redeemed", "doc", d.id, "peer", t.Peer.ID)
	return d.swapHeld(ctx, h, nil)
}
