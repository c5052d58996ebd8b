package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// join adds the document even if the ticket's issuer is away, provided that another member supplies it.
func (x *publicShelf) join(ctx context.Context, t Ticket, name string) (*Doc, error) {
	r := x.replica
	doc, err := r.findOrCheckVacancy(t.Doc, name, x)
	if doc != nil {
		d, err := asPublic(doc)
		if err != nil {
			return nil, err
		}
		return doc, d.finishJoin(ctx, t, d.presentTicket(ctx, t), false)
	}
	if err != nil && !errors.Is(err, errPurging) {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}

	// Present the ticket with an unregistered document, so that a refusal leaves nothing on disk.
	away := newDoc(r, t.Doc, name, x).presentTicket(ctx, t)
	if r.isFinalFailure(ctx, t, away) {
		return nil, away
	}

	// The issuer has accepted the ticket or is away. Add the document and fetch it.
	doc, created, err := r.ensure(ctx, t.Doc, name, store.History{})
	if err != nil {
		return nil, err
	}
	d, err := asPublic(doc)
	if err != nil {
		return nil, err
	}
	err = d.finishJoin(ctx, t, away, created)
	if err == nil || !created {
		return doc, err
	}

	// A failed join must not leave behind an empty document that it has added.
	r.forgetIfEmpty(ctx, doc)
	if !d.stored.Forgotten() {
		err = fmt.Errorf("%w; the local copy may be incomplete: open the ticket again", err)
	}
	return nil, err
}

// asPublic refuses a ticket of version 1 that names a private document.
func asPublic(doc *Doc) (*publicDoc, error) {
	d, ok := doc.version.(*publicDoc)
	if !ok {
		return nil, fmt.Errorf("join document %s: %w for a private document", doc.id, ErrTicket)
	}
	return d, nil
}

// finishJoin fetches the document after presentTicket, whose error is away. An issuer that fails to send the document counts
// as away too. If other members supply it instead, the ticket is held for later.
func (d *publicDoc) finishJoin(ctx context.Context, t Ticket, away error, isNew bool) error {
	if away == nil {
		away = d.carrier.Fetch(ctx, nil, t.Peer)
	}
	switch {
	case away == nil && t.Secret == nil:
		return nil
	case away == nil:
		return d.held.Drop(ctx)
	case d.replica.isFinalFailure(ctx, t, away):
		return away
	}
	if err := d.waitForOthers(ctx, away, isNew); err != nil || t.Secret == nil {
		return err
	}
	return d.holdTicket(ctx, t)
}

const (
	// othersTime is how long to look for other members of a document when a ticket's issuer is away.
	othersTime = 30 * time.Second
	// pollTime is how often a Join checks whether their pull has ended: too short for a user to notice.
	pollTime = 50 * time.Millisecond
)

// waitForOthers waits for the document from any peer in the topic; away is why the ticket's issuer did not supply it.
// A new document needs one complete pull, which gets more time for as long as commits arrive.
func (d *publicDoc) waitForOthers(ctx context.Context, away error, isNew bool) error {
	first, cancel := context.WithTimeout(ctx, othersTime)
	defer cancel()
	if err := d.stored.AwaitFirstCommit(first); err != nil {
		return fmt.Errorf("%w; and no other member was found: %w", away, err)
	}
	for had, end := 0, (time.Time{}); isNew && d.carrier.CompletePulls() == 0; {
		has, err := stored.Query(ctx, &d.stored, func(s *stored.State) int { return s.Core.Len() })
		if err != nil {
			return err
		}
		if has != had {
			had, end = has, time.Now().Add(othersTime)
		}
		if time.Now().After(end) || !backoff.Sleep(ctx, pollTime) {
			return fmt.Errorf("%w; and no other member has sent the rest: %w", away, cmp.Or(ctx.Err(), block.ErrNotFound))
		}
	}
	return nil
}

func (d *publicDoc) redemption(secret [32]byte) wire.Request {
	return wire.Request{Kind: wire.Redeem, Secret: secret}
}

func (d *publicDoc) refusal(status wire.Status, _ io.Reader) error {
	if status == wire.Refused {
		return ErrRedeemed
	}
	return nil
}

// holdTicket stores a ticket, in place of any other, and schedules its redemption.
func (d *publicDoc) holdTicket(ctx context.Context, t Ticket) error {
	role, err := d.stored.Role(ctx, d.replica.author)
	if err != nil {
		return err
	}
	if err := d.syncer.Remember(ctx, t.Peer); err != nil {
		return err
	}
	for len(t.String()) > ticketSizeMax && len(t.Peer.Addrs) > 0 { // a longer ticket could not be parsed again
		t.Peer.Addrs = t.Peer.Addrs[:len(t.Peer.Addrs)-1]
	}
	return d.held.Hold(ctx, t.String(), role)
}

// redeemHeld presents a held ticket, and fetches its grant. refused means that the issuer will never accept it.
func (d *publicDoc) redeemHeld(ctx context.Context, text string) (refused bool, err error) {
	t, err := ParseTicket(text)
	if err != nil {
		return false, err
	}
	if err := d.presentTicket(ctx, t); err != nil {
		return carrier.IsRefusal(err), err
	}
	return false, d.carrier.Fetch(ctx, nil, t.Peer)
}

func (d *publicDoc) ticketState(ctx context.Context) (TicketState, error) {
	h, err := d.held.Get(ctx)
	if err != nil || h == nil {
		return TicketSettled, err
	}
	role, err := d.stored.Role(ctx, d.replica.author)
	switch {
	case err != nil, role == commit.Manage, role > max(h.Role, commit.Read):
		return TicketSettled, err
	case h.Ticket == "":
		return TicketRefused, nil
	}
	return TicketPending, nil
}

func (d *publicDoc) restoreTickets(ctx context.Context, from *store.Store) error {
	defer d.held.RedeemSoon() // one of them may be held
	return d.replica.store.RestoreTickets(ctx, d.id, from)
}
