package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Join connects to a ticket's issuer, redeems the ticket, and pulls the document, which gets the
// optional name. A document that the replica already has keeps its name.
// Join waits for a busy issuer until ctx ends, for five minutes at most. While the issuer is away, the
// document comes from any other member, and the ticket is kept and redeemed later: see Doc.TicketState.
// With a context of node.WithWait, Join redials an issuer that is lost after it has answered.
//
// A private document is readable only with a role, so its ticket from Share needs the issuer at once. With one from
// InviteCard, the keepers and members that it names stand in for the issuer.
//
// A failed Join leaves no new document behind, unless part of it has arrived; the error then says so.
func (r *Replica) Join(ctx context.Context, t Ticket, name string) (_ *Doc, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	lacksIssuer := t.Secret != nil && t.Peer.ID == ""
	if t.Doc == (commit.ID{}) || lacksIssuer {
		return nil, fmt.Errorf("join document: the ticket lacks a document or an issuer; get one from ParseTicket or Share: %w", ErrTicket)
	}
	if t.Link {
		return nil, fmt.Errorf("join document: %w for a document: it links two devices of one person, which then share all private documents (device join, Replica.JoinLink)", ErrTicket)
	}
	d, err := r.join(ctx, t.clone(), name)
	if ended := ctx.Err(); err != nil && ended != nil && !errors.Is(err, ended) {
		err = fmt.Errorf("%w: %w", err, ended) // an aborted stream reports only its reset
	}
	return d, err
}

func (r *Replica) join(ctx context.Context, t Ticket, name string) (*Doc, error) {
	if !r.station.Online() {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, ErrOffline)
	}
	return r.shelf(t.Encrypted).join(ctx, t, name)
}

// isFinalFailure reports whether using a ticket has failed for another reason than its issuer's absence.
func (r *Replica) isFinalFailure(ctx context.Context, t Ticket, err error) bool {
	if err == nil {
		return false
	}
	if carrier.IsRefusal(err) || errors.Is(err, ErrInUpdate) || errors.Is(err, carrier.ErrGaveUp) || ctx.Err() != nil {
		return true
	}
	return t.Secret != nil && t.Peer.ID == r.o.Host.ID() // this node is the issuer
}

// presentTicket connects to a ticket's issuer, and redeems the ticket if it has a secret. It retries a busy issuer for
// as long as the pulls that occupy it can take.
func (d *Doc) presentTicket(ctx context.Context, t Ticket) error {
	r := d.replica
	return retry.Do(ctx, stream.Timeout, station.IsBusy, func() error {
		if err := d.carrier.Connect(ctx, t.Peer); err != nil {
			return fmt.Errorf("join document %s: %w", t.Doc, err)
		}
		if t.Secret == nil {
			return nil
		}
		redeem := func() error { return r.station.WithSlot(ctx, func() error { return d.requestRole(ctx, t) }) }
		return d.carrier.WithReconnect(ctx, t.Peer, func() (bool, error) { return false, redial.Across(ctx, r.o.Host, t.Peer.ID, redeem) })
	})
}

// requestRole shows a ticket's secret to its issuer.
func (d *Doc) requestRole(ctx context.Context, t Ticket) error {
	st, status, err := d.carrier.Request(ctx, nil, t.Peer.ID, d.version.redemption(*t.Secret))
	if err != nil {
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, err)
	}
	defer st.Release()
	if status == wire.OK {
		return nil
	}

	err = d.version.refusal(status, st)
	if err == nil {
		err = d.replica.station.Refusal(t.Peer.ID, status)
	}
	return fmt.Errorf("redeem ticket for %s: %w", t.Doc, err)
}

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
	if err := d.stored.Alive(); err != nil {
		return TicketSettled, err
	}
	return d.version.ticketState(ctx)
}

// Redeemed reports whether this node's copy shows the effect of a ticket: the copy is no older than the ticket, and this
// device is a member whose role may come from it. Only the issuer knows for sure.
func (d *Doc) Redeemed(ctx context.Context, t Ticket) bool {
	redeemed, err := stored.Query(ctx, &d.stored, func(s *stored.State) bool {
		me, r := d.replica.author, roster.Authority(s.Core)
		before, current := r.Past(t.Heads)
		granted := t.Secret == nil || !d.Private() || t.Peer.ID == roster.Peer(me)
		for i := range r.Len() {
			if !before.Has(i) && slices.ContainsFunc(r.Entry(i).Grants, func(g commit.Grant) bool { return g.Card.Device == me }) {
				granted = true
			}
		}
		return t.Doc == d.id && current && granted && s.Core.Role(me) > commit.None
	})
	return err == nil && redeemed && d.stored.CheckRemoved() == nil
}
