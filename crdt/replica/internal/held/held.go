// Package held keeps the ticket of a document of version 1 whose issuer was offline, and redeems it later. Such a
// document is readable meanwhile, since any member supplies it; only the role is pending.
//
// Invariant: a ticket is dropped only after its grant is on disk here, since redeeming it twice does no harm.
package held

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// The pause between attempts to redeem a held ticket doubles from redeemPauseMin to redeemPauseMax. An issuer that
// joins the topic is asked at once.
const (
	redeemPauseMin = 2 * time.Second
	redeemPauseMax = 10 * time.Minute
)

// Options connect a Ticket to its document. All are required.
type Options struct {
	Doc    commit.ID
	Store  *store.Store
	Logger *slog.Logger
	// DocsLock is held while a document is added or forgotten.
	DocsLock *lock.Mutex
	// Alive fails once the replica is closed or the document is forgotten.
	Alive func() error
	// Redeem presents a ticket to its issuer, and fetches the grant. refused means that the error is final.
	Redeem func(ctx context.Context, ticket string) (refused bool, err error)
}

// Ticket is one document's place for a held ticket, which may be empty. It is safe for concurrent use.
type Ticket struct {
	o      Options
	wake   chan struct{} // a token when the ticket is to be presented
	issuer atomic.Value  // its peer.ID, once Run has read the ticket
}

// New returns the place of a document's ticket. It reads nothing.
func New(o Options) *Ticket { return &Ticket{o: o, wake: make(chan struct{}, 1)} }

// Get returns the record of the ticket, or nil. After a refusal its text is empty.
func (t *Ticket) Get(ctx context.Context) (*store.Held, error) { return t.o.Store.Held(ctx, t.o.Doc) }

// Hold stores a ticket in place of any other, with the role that this device has so far, and schedules its redemption.
func (t *Ticket) Hold(ctx context.Context, text string, role commit.Role) error {
	if err := t.swap(ctx, nil, &store.Held{Role: role, Ticket: text}); err != nil {
		return err
	}
	t.RedeemSoon()
	return nil
}

// Drop removes the ticket, if there is one.
func (t *Ticket) Drop(ctx context.Context) error { return t.swap(ctx, nil, nil) }

// RedeemSoon schedules an attempt to redeem the ticket.
func (t *Ticket) RedeemSoon() { notify.Send(t.wake) }

// NoteArrival schedules an attempt if the peer that has joined the document's topic is the issuer.
func (t *Ticket) NoteArrival(p peer.ID) {
	if t.issuer.Load() == p {
		t.RedeemSoon()
	}
}

// Run presents the ticket, whenever there is one, until its issuer has answered. It returns when ctx ends.
func (t *Ticket) Run(ctx context.Context) {
	for pause := redeemPauseMin; ; {
		var again <-chan time.Time
		if err := t.redeem(ctx); err != nil {
			t.o.Logger.Debug("redeem ticket of document", "doc", t.o.Doc, "err", err)
			again = time.After(retry.Jitter(pause))
		}

		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			pause = redeemPauseMin
		case <-again:
			pause = backoff.Delay(pause, redeemPauseMax, 1)
		}
	}
}

// redeem makes one attempt. It returns nil if there is no ticket, or no further attempt is needed.
func (t *Ticket) redeem(ctx context.Context) error {
	h, err := t.Get(ctx)
	if err != nil || h == nil || h.Ticket == "" {
		return err
	}
	parsed, err := ticket.ParseDoc(h.Ticket)
	if err != nil {
		return err
	}
	issuer := parsed.Peer.ID
	t.issuer.Store(issuer)

	refused, err := t.o.Redeem(ctx, h.Ticket)
	if refused {
		t.o.Logger.Warn("ticket of document is refused", "doc", t.o.Doc, "peer", issuer, "err", err)
		return t.swap(ctx, h, &store.Held{Role: h.Role})
	}
	if err != nil {
		return err
	}
	t.o.Logger.Info("ticket of document is redeemed", "doc", t.o.Doc, "peer", issuer)
	return t.swap(ctx, h, nil)
}

// swap replaces the record by next, which may be nil. If old is not nil, only that one is replaced.
func (t *Ticket) swap(ctx context.Context, old, next *store.Held) error {
	t.o.DocsLock.Lock() // held across I/O, so that nothing is written for a forgotten document
	defer t.o.DocsLock.Unlock()
	if err := t.o.Alive(); err != nil {
		return err
	}

	ctx = context.WithoutCancel(ctx)
	now, err := t.Get(ctx)
	if old != nil && (now == nil || *now != *old) {
		return err
	}
	if err == nil && now == nil && next == nil {
		return nil
	}
	return t.o.Store.SetHeld(ctx, t.o.Doc, next)
}
