package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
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
		err = membership.Withdraw(ctx, &d.stored, t.Secret)
	}
	if err != nil {
		return fmt.Errorf("withdraw ticket: %w", err)
	}
	return nil
}
