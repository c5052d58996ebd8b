package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Join takes part in the document of a ticket, under a name, or "": it connects to the peer
// that made it, redeems it, and waits for the document's beginning. Whoever has the document
// already only redeems the ticket. While that peer is away, the document comes from any other who has
// it, and the ticket is kept and redeemed when the peer is back: see Doc.TicketState. If Join fails, a
// document that was not here is not here after it either, unless some of it has come.
func (r *Replica) Join(ctx context.Context, t Ticket, name string) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	if r.o.Host == nil {
		return nil, fmt.Errorf("join document %s: %w", t.Doc, ErrOffline)
	}
	r.mu.Lock()
	d := r.docs[t.Doc]
	r.mu.Unlock()
	if d != nil {
		return d, d.join(ctx, t, d.present(ctx, t))
	}
	if err := r.mayKeep(t.Doc, name); err != nil {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}
	// Nothing is written of a ticket that is refused.
	away := newDoc(r, t.Doc, name).present(ctx, t)
	if r.hopeless(ctx, t, away) {
		return nil, away
	}
	r.mu.Lock()
	d = r.docs[t.Doc] // somebody else may have the same ticket
	r.mu.Unlock()
	if d != nil {
		return d, d.join(ctx, t, away)
	}
	d, err := r.keep(ctx, t.Doc, name, nil, nil)
	if err != nil {
		return nil, err
	}
	if err := d.join(ctx, t, away); err != nil {
		r.dismissUnbegun(ctx, d)
		return nil, err
	}
	return d, nil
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

// join gets the document once a ticket was presented. away is the error of that.
func (d *Doc) join(ctx context.Context, t Ticket, away error) error {
	if d.replica.hopeless(ctx, t, away) {
		return away
	}
	if away != nil {
		if err := d.waitForOthers(ctx, away); err != nil || t.Secret == nil {
			return err
		}
		return d.hold(ctx, t)
	}
	if err := d.fetch(ctx, t.Peer); err != nil || t.Secret == nil {
		return err
	}
	return d.swapHeld(ctx, nil, nil)
}

// hopeless reports whether presenting a ticket has failed for another reason than its issuer's absence.
func (r *Replica) hopeless(ctx context.Context, t Ticket, err error) bool {
	return err != nil && (isRefusal(err) || ctx.Err() != nil || t.Secret != nil && t.Peer.ID == r.o.Host.ID())
}

// isRefusal reports whether err is an issuer's last word on a ticket.
func isRefusal(err error) bool {
	var answer *StatusError
	return errors.Is(err, ErrRedeemed) || errors.As(err, &answer) && answer.Status == wire.Unknown
}

// present connects to the peer that made a ticket, and redeems it.
func (d *Doc) present(ctx context.Context, t Ticket) error {
	if err := d.replica.o.Host.Connect(ctx, t.Peer); err != nil {
		return fmt.Errorf("join document %s: %w", t.Doc, err)
	}
	if t.Secret == nil {
		return nil
	}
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

// fetch pulls the document from a peer, which is remembered, and waits for its beginning.
func (d *Doc) fetch(ctx context.Context, from peer.AddrInfo) error {
	if err := d.introduce(ctx, from); err != nil {
		return fmt.Errorf("join document %s: %w", d.id, err)
	}
	if _, err := d.pull(ctx, from.ID); err != nil {
		return err
	}
	return d.wait(ctx)
}
