package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/redial"
)

// Join takes part in the document of a ticket, under a name, or "": it connects to the ticket's
// issuer, redeems the ticket, and pulls the document. A document that is here already keeps its name.
// Join waits for a busy issuer until ctx ends, for five minutes at most. While the issuer is away, the
// document comes from any other member, and the ticket is kept and redeemed later: see Doc.TicketState.
// With a context of node.WithWait, Join redials an issuer that is lost after it has answered.
//
// If Join fails, a document that was not here is not here afterwards either, unless part of it has
// arrived; the error then says so.
func (r *Replica) Join(ctx context.Context, t Ticket, name string) (_ *Doc, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	if t.Doc == (commit.ID{}) || t.Secret != nil && t.Peer.ID == "" {
		return nil, fmt.Errorf("join document: no document or no issuer is named; ParseTicket and Share make tickets: %w", ErrTicket)
	}
	d, err := r.join(ctx, t.clone(), name)
	if ended := ctx.Err(); err != nil && ended != nil && !errors.Is(err, ended) {
		err = fmt.Errorf("%w: %w", err, ended) // an aborted stream reports only its reset
	}
	return d, err
}

func (r *Replica) join(ctx context.Context, t Ticket, name string) (*Doc, error) {
	if r.o.Host == nil {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, ErrOffline)
	}
	d, err := r.vacancy(t.Doc, name)
	if d != nil {
		return d, d.join(ctx, t, d.present(ctx, t))
	}
	if err != nil && !errors.Is(err, errLeaving) {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}
	// Nothing is written of a ticket that is refused.
	away := newDoc(r, t.Doc, name).present(ctx, t)
	if r.hopeless(ctx, t, away) {
		return nil, away
	}
	d, created, err := r.ensure(ctx, t.Doc, name, store.History{})
	if err != nil {
		return nil, err
	}
	if err = d.join(ctx, t, away); err == nil || !created {
		return d, err
	}
	if r.dismissUnbegun(ctx, d); !d.forgotten() {
		err = fmt.Errorf("%w; the document is here, but may be incomplete: join it again", err)
	}
	return nil, err
}

// othersTime is how long to look for other holders of a document when a ticket's issuer is away.
const othersTime = 30 * time.Second

// waitForOthers waits for the first commit from any peer in the topic. away is why the ticket's
// issuer could not be reached.
func (d *Doc) waitForOthers(ctx context.Context, away error) error {
	ctx, cancel := context.WithTimeout(ctx, othersTime)
	defer cancel()
	if err := d.wait(ctx); err != nil {
		return fmt.Errorf("%w; and nobody else was found who has it: %w", away, err)
	}
	return nil
}

// join gets the document once a ticket was presented. away is the error of that. An issuer who fails
// to send the document counts as away too.
func (d *Doc) join(ctx context.Context, t Ticket, away error) error {
	if away == nil {
		away = d.fetch(ctx, t.Peer)
	}
	switch {
	case away == nil && t.Secret == nil:
		return nil
	case away == nil:
		return d.swapHeld(ctx, nil, nil)
	case d.replica.hopeless(ctx, t, away):
		return away
	}
	if err := d.waitForOthers(ctx, away); err != nil || t.Secret == nil {
		return err
	}
	return d.hold(ctx, t)
}

// hopeless reports whether using a ticket has failed for another reason than its issuer's absence.
func (r *Replica) hopeless(ctx context.Context, t Ticket, err error) bool {
	return err != nil && (isRefusal(err) || errors.Is(err, ErrInUpdate) || errors.Is(err, errGaveUp) || ctx.Err() != nil || t.Secret != nil && t.Peer.ID == r.o.Host.ID())
}

// isRefusal reports whether err is an issuer's last word on a ticket.
func isRefusal(err error) bool {
	var answer *StatusError
	return errors.Is(err, ErrRedeemed) || errors.As(err, &answer) && answer.Status == wire.Unknown
}

// present connects to the peer that made a ticket, and redeems it. It waits for a busy peer for as
// long as the pulls that occupy it can take.
func (d *Doc) present(ctx context.Context, t Ticket) error {
	r := d.replica
	return retry(ctx, pullTimeout, isBusy, func() error {
		if err := d.connect(ctx, t.Peer); err != nil {
			return fmt.Errorf("join document %s: %w", t.Doc, err)
		}
		if t.Secret == nil {
			return nil
		}
		redeem := func() error { return r.withSlot(ctx, func() error { return d.requestRole(ctx, t) }) }
		return d.outlast(ctx, t.Peer, func() (bool, error) { return false, redial.Across(ctx, r.o.Host, t.Peer.ID, redeem) })
	})
}

// requestRole shows a ticket's secret to its issuer.
func (d *Doc) requestRole(ctx context.Context, t Ticket) error {
	st, status, err := d.request(ctx, t.Peer.ID, wire.Request{Kind: wire.Redeem, Secret: *t.Secret})
	if err != nil {
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, err)
	}
	st.release()
	switch status {
	case wire.OK:
		return nil
	case wire.Refused:
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, ErrRedeemed)
	}
	return fmt.Errorf("redeem ticket for %s: %w", t.Doc, &StatusError{t.Peer.ID, status})
}

// fetch pulls the document from a ticket's issuer, which is remembered, and waits for its beginning.
func (d *Doc) fetch(ctx context.Context, from peer.AddrInfo) error {
	d.proven.add(from.ID)
	if err := d.introduce(ctx, from); err != nil {
		return fmt.Errorf("join document %s: %w", d.id, err)
	}
	pull := func() (bool, error) { applied, err := d.pull(ctx, from.ID); return applied > 0, err }
	if err := retry(ctx, pullTimeout, isBusy, func() error { return d.outlast(ctx, from, pull) }); err != nil {
		return err
	}
	return d.wait(ctx)
}
