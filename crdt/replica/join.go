package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Join takes part in the document of a ticket, under a name, or "": it connects to the peer
// that made it, redeems it, and waits for the document's beginning. Whoever has the document
// already only redeems the ticket. While that peer is away, a ticket without a secret leads to any other who
// has the document. If it fails, a document that was not here is not here after it either,
// unless some of it has come.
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
		return d, d.join(ctx, t)
	}
	if err := r.mayKeep(t.Doc, name); err != nil {
		return nil, fmt.Errorf("join document %s as %q: %w", t.Doc, HideTickets(name), err)
	}
	// Nothing is written before the ticket turns out to be good.
	away := newDoc(r, t.Doc, name).present(ctx, t)
	if away != nil && t.Secret != nil {
		return nil, away
	}
	fetch := func(d *Doc) error {
		if away != nil {
			return d.waitForOthers(ctx, away)
		}
		return d.fetch(ctx, t.Peer)
	}
	r.mu.Lock()
	d = r.docs[t.Doc] // somebody else may have the same ticket
	r.mu.Unlock()
	if d != nil {
		return d, fetch(d)
	}
	d, err := r.keep(ctx, t.Doc, name, nil, nil)
	if err != nil {
		return nil, err
	}
	if err := fetch(d); err != nil {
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

// join redeems the ticket of a document that is here.
func (d *Doc) join(ctx context.Context, t Ticket) error {
	if err := d.present(ctx, t); err != nil {
		return err
	}
	return d.fetch(ctx, t.Peer)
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
