package holders

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/outage"
)

// lateTime is how long after the end of a fetch the blocks that it has asked for may still arrive.
const lateTime = 10 * time.Second

// A session fetches the blocks of one ticket, or public blocks.
type session struct {
	*exchange.Session
	ticket      *heldTicket  // nil for public blocks
	wait        *outage.Wait // nil if the fetch fails when its sources are lost
	done        <-chan struct{}
	cancel      context.CancelFunc
	dag         atomic.Pointer[cid.Cid] // root that is fetched as a whole, if any
	issuerAsked atomic.Bool             // the issuer has answered, or issuerWait has passed
	ended       atomic.Pointer[error]   // why the ticket is no longer valid

	releaseLabels func() // ends its access.Blocks.Use; it may be repeated

	follows atomic.Bool // it fetches nothing, but keeps the proofs for the other sessions of its ticket
}

// end fails the session's fetches because its ticket has ended.
func (s *session) end(why error) {
	s.ended.CompareAndSwap(nil, &why)
	s.cancel()
}

func (s *session) get(ctx context.Context, c cid.Cid, loan *recycle.Loan) (block.Block, error) {
	get := adapter.Of(s.Session).GetOnLoan
	if s.wait != nil && s.ended.Load() == nil {
		get = s.wait.Get
	}
	b, err := get(ctx, c, loan)
	if why := s.ended.Load(); why != nil && err != nil && ctx.Err() == nil {
		err = &refusal{*why}
	} else if errors.Is(err, block.ErrNotFound) && s.ticket != nil && s.ticket.dag.issuerPaused.Load() {
		err = &refusal{ticket.ErrPaused}
	}
	return b, err
}

// refetch is the session's Refetch, with the patience of get.
func (s *session) refetch(ctx context.Context, c cid.Cid) (b block.Block, sender peer.ID, err error) {
	if s.wait == nil {
		return s.Refetch(ctx, c)
	}
	b, err = s.wait.Retry(ctx, c, func() (b block.Block, err error) {
		b, sender, err = s.Refetch(ctx, c)
		return b, err
	})
	return b, sender, err
}

// awaited describes the ticket of a session to its wait. It returns nil for nil.
func (h *Holders) awaited(t *heldTicket) *outage.Ticket {
	if t == nil {
		return nil
	}
	awaited := &outage.Ticket{
		Key:        t.key,
		Internet:   t.Internet,
		Proven:     func(p peer.ID) bool { return h.mayLearnCIDs(p, t) },
		Prove:      func(ctx context.Context, p peer.ID) error { return h.prove(ctx, p, t) },
		FindIssuer: func(ctx context.Context) { h.findIssuer(ctx, t) },
		Contact: func() (running, slow bool) {
			c := t.dag.consulted.Load()
			return c.running(), c != nil && c.slow.Load()
		},
	}
	if !t.issued {
		awaited.Issuer = t.Peer
	}
	return awaited
}

// refusal is the error for a missing block that no valid ticket grants.
type refusal struct{ why error }

func (r *refusal) Error() string   { return fmt.Sprintf("fetch: %v", r.why) }
func (r *refusal) Unwrap() []error { return []error{r.why, block.ErrNotFound} }

// restrict has a new session ask only the peers that prove its ticket. If the ticket has already ended, the session
// asks only the issuer, which knows the CIDs and may have published the content since.
func (h *Holders) restrict(s *session) {
	t := s.ticket
	h.meetIssuer(t)
	s.releaseLabels = h.o.Blocks.Use(t.label())
	s.SearchBy(t.key)

	// The keyring may have a newer entry for the ticket than the session has. Only the session of a valid ticket is
	// registered.
	h.mu.Lock()
	why := t.ended()
	if current := h.ring.byScope[t.scope]; current != nil {
		why = current.ended()
	}
	if why == nil {
		h.sessions[s] = struct{}{}
	}
	h.mu.Unlock()

	if why == nil {
		s.RestrictTo(string(t.scope[:]), func(p peer.ID) bool { return h.mayAsk(s, p) })
	} else {
		s.ended.Store(&why)
		s.Restrict(func(p peer.ID) bool { return p == t.Peer.ID })
	}

	// The session's labels stay in use for lateTime after its end, since blocks may still arrive.
	h.spawn(func(ctx context.Context) {
		defer s.releaseLabels()
		if why == nil {
			h.keepProving(ctx, s)
		}
		notify.Wait(ctx, s.done)
		h.mu.Lock()
		delete(h.sessions, s)
		h.mu.Unlock()
		backoff.Sleep(ctx, lateTime)
	})
}

// mayAsk reports whether the session of a valid ticket asks a peer. Other holders are asked only after the issuer has
// answered, or has had its time.
func (h *Holders) mayAsk(s *session, p peer.ID) bool {
	return (p == s.ticket.Peer.ID || s.issuerAsked.Load()) && h.mayLearnCIDs(p, s.ticket)
}

// keepProving proves the ticket of a session until the session ends or the ticket expires. It proves it to the issuer,
// and to every peer that speaks the protocol and is connected or connects later. Receivers that know each other
// therefore swarm at once, and a proof survives a reconnect.
func (h *Holders) keepProving(ctx context.Context, s *session) {
	t := s.ticket
	identified, err := h.net.Host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		s.end(fmt.Errorf("watch connections: %w", err))
		return
	}

	var proofs sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer func() { cancel(); _ = identified.Close(); proofs.Wait() }() // it never fails
	proven := h.followed(t) && !s.follows.Load()                       // a version may take hundreds of sessions

	// The first proofs go to the issuer and the connected peers, unless a follower's session keeps the proofs already.
	proofs.Go(func() {
		if !t.issued && !proven {
			h.consultIssuer(ctx, t)
		}
		s.issuerAsked.Store(true)
		h.Reconsider()
	})
	if !proven {
		proofs.Go(func() { h.proveToConnected(ctx, t) })
	}

	// Later proofs go to the peers that connect.
	later := newNewcomers(h.connected)
	proofs.Go(func() {
		later.run(ctx, func(p peer.ID) { _ = h.prove(ctx, p, t) }) // most peers are no holders
	})
	var expiry <-chan time.Time
	if !t.Expires.IsZero() {
		expiry = time.After(time.Until(t.Expires))
	}
	for {
		select {
		case e := <-identified.Out():
			if e := e.(event.EvtPeerIdentificationCompleted); slices.Contains(e.Protocols, protocolID) {
				later.add(e.Peer)
			}
		case <-expiry:
			s.end(ticket.ErrExpired)
		case <-s.done:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (h *Holders) proveToConnected(ctx context.Context, t *heldTicket) {
	var proofs errgroup.Group
	proofs.SetLimit(proofsMax)
	for _, p := range h.net.Host.Network().Peers() {
		if speaks, _ := h.net.Host.Peerstore().FirstSupportedProtocol(p, protocolID); speaks != "" && p != t.Peer.ID {
			proofs.Go(func() error { return h.prove(ctx, p, t) })
		}
	}
	_ = proofs.Wait() // most peers are no holders
}
