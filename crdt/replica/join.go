package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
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
	if !r.Online() {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, ErrOffline)
	}
	if t.Encrypted {
		return r.joinPrivate(ctx, t, name)
	}

	d, err := r.findOrCheckVacancy(t.Doc, name, false)
	if d != nil && d.private {
		return nil, fmt.Errorf("join document %s: %w for a private document", t.Doc, ErrTicket)
	}
	if d != nil {
		return d, d.join(ctx, t, d.presentTicket(ctx, t), false)
	}
	if err != nil && !errors.Is(err, errPurging) {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}

	// Present the ticket with an unregistered document, so that a refusal leaves nothing on disk.
	away := newDoc(r, t.Doc, name, false).presentTicket(ctx, t)
	if r.isFinalFailure(ctx, t, away) {
		return nil, away
	}

	// The issuer has accepted the ticket or is away. Add the document and fetch it.
	d, created, err := r.ensure(ctx, t.Doc, name, store.History{})
	if err != nil {
		return nil, err
	}
	err = d.join(ctx, t, away, created)
	if err == nil || !created {
		return d, err
	}

	// A failed join must not leave behind an empty document that it has added.
	r.forgetIfEmpty(ctx, d)
	if !d.forgotten() {
		err = fmt.Errorf("%w; the local copy may be incomplete: open the ticket again", err)
	}
	return nil, err
}

const (
	// othersTime is how long to look for other members of a document when a ticket's issuer is away.
	othersTime = 30 * time.Second
	// pollTime is how often a Join checks whether their pull has ended: too short for a user to notice.
	pollTime = 50 * time.Millisecond
)

// waitForOthers waits for the document from any peer in the topic; away is why the ticket's issuer did not supply it.
// A new document needs one complete pull, which gets more time for as long as commits arrive.
func (d *Doc) waitForOthers(ctx context.Context, away error, isNew bool) error {
	first, cancel := context.WithTimeout(ctx, othersTime)
	defer cancel()
	if err := d.awaitFirstCommit(first); err != nil {
		return fmt.Errorf("%w; and no other member was found: %w", away, err)
	}
	for had, end := 0, (time.Time{}); isNew && d.completePulls.Load() == 0; {
		has, err := query(ctx, d, func(s *state) int { return s.core.Len() })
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

// join fetches the document after presentTicket, whose error is away. An issuer that fails to send the document counts
// as away too. If other members supply it instead, the ticket is held for later.
func (d *Doc) join(ctx context.Context, t Ticket, away error, isNew bool) error {
	if away == nil {
		away = d.fetch(ctx, nil, t.Peer)
	}
	switch {
	case away == nil && t.Secret == nil:
		return nil
	case away == nil:
		return d.swapHeld(ctx, nil, nil)
	case d.replica.isFinalFailure(ctx, t, away):
		return away
	}
	if err := d.waitForOthers(ctx, away, isNew); err != nil || t.Secret == nil {
		return err
	}
	return d.holdTicket(ctx, t)
}

// isFinalFailure reports whether using a ticket has failed for another reason than its issuer's absence.
func (r *Replica) isFinalFailure(ctx context.Context, t Ticket, err error) bool {
	if err == nil {
		return false
	}
	if isRefusal(err) || errors.Is(err, ErrInUpdate) || errors.Is(err, errGaveUp) || ctx.Err() != nil {
		return true
	}
	return t.Secret != nil && t.Peer.ID == r.o.Host.ID() // this node is the issuer
}

// isRefusal reports whether err is an issuer's final refusal of a ticket.
func isRefusal(err error) bool {
	var answer *StatusError
	if errors.As(err, &answer) && answer.Status == wire.Unknown {
		return true
	}
	return errors.Is(err, ErrRedeemed)
}

// presentTicket connects to a ticket's issuer, and redeems the ticket if it has a secret. It retries a busy issuer for
// as long as the pulls that occupy it can take.
func (d *Doc) presentTicket(ctx context.Context, t Ticket) error {
	r := d.replica
	return retry.Do(ctx, stream.Timeout, isBusy, func() error {
		if err := d.connect(ctx, t.Peer); err != nil {
			return fmt.Errorf("join document %s: %w", t.Doc, err)
		}
		if t.Secret == nil {
			return nil
		}
		redeem := func() error { return r.withSlot(ctx, func() error { return d.requestRole(ctx, t) }) }
		return d.withReconnect(ctx, t.Peer, func() (bool, error) { return false, redial.Across(ctx, r.o.Host, t.Peer.ID, redeem) })
	})
}

// requestRole shows a ticket's secret to its issuer.
func (d *Doc) requestRole(ctx context.Context, t Ticket) error {
	request := wire.Request{Kind: wire.Redeem, Secret: *t.Secret}
	if d.private {
		request.Card = new(d.replica.Card())
	}
	st, status, err := d.request(ctx, nil, t.Peer.ID, request)
	if err != nil {
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, err)
	}
	defer st.Release()
	switch {
	case status == wire.OK:
		return nil
	case d.private && (status == wire.Refused || status == wire.Unknown):
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, refusal(st))
	case status == wire.Refused:
		return fmt.Errorf("redeem ticket for %s: %w", t.Doc, ErrRedeemed)
	}
	return fmt.Errorf("redeem ticket for %s: %w", t.Doc, &StatusError{t.Peer.ID, status})
}

// fetch remembers a peer, such as a ticket's issuer, pulls the document from it, and waits for the first commit. For
// signer, see Doc.request.
func (d *Doc) fetch(ctx context.Context, signer ed25519.PrivateKey, from peer.AddrInfo) error {
	d.proven.Add(from.ID)
	if err := d.syncer.Remember(ctx, from); err != nil {
		return fmt.Errorf("join document %s: %w", d.id, err)
	}
	pull := func() (bool, error) { applied, err := d.pullAs(ctx, signer, from.ID); return applied > 0, err }
	if err := retry.Do(ctx, stream.Timeout, isBusy, func() error { return d.withReconnect(ctx, from, pull) }); err != nil {
		return err
	}
	return d.awaitFirstCommit(ctx)
}
