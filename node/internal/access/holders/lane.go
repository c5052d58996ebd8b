package holders

import (
	"context"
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
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// lateTime is how long after the end of a fetch the blocks that it has asked for may still arrive.
const lateTime = 10 * time.Second

// A lane is the exchange session for the blocks of one ticket, or for public blocks.
type lane struct {
	*exchange.Session
	ticket      *heldTicket // nil for public blocks
	wait        *wait       // nil if the fetch fails when its sources are lost
	done        <-chan struct{}
	cancel      context.CancelFunc
	dag         atomic.Pointer[cid.Cid] // root that is fetched as a whole, if any
	issuerAsked atomic.Bool             // the issuer has answered, or issuerWait has passed
	ended       atomic.Pointer[error]   // why the ticket is no longer valid

	releaseLabels func() // ends its labels.Labels.Use; it may be repeated

	follows atomic.Bool // it fetches nothing, but keeps the proofs for the other lanes of its ticket
}

// end fails the lane's fetches because its ticket has ended.
func (l *lane) end(why error) {
	l.ended.CompareAndSwap(nil, &why)
	l.cancel()
}

func (l *lane) get(ctx context.Context, c cid.Cid) (block.Block, error) {
	get := l.Get
	if l.wait != nil && l.ended.Load() == nil {
		get = l.wait.get
	}
	b, err := get(ctx, c)
	if why := l.ended.Load(); why != nil && err != nil && ctx.Err() == nil {
		err = &refusal{*why}
	}
	return b, err
}

// refusal is the error for a missing block that no valid ticket grants.
type refusal struct{ why error }

func (r *refusal) Error() string   { return fmt.Sprintf("fetch: %v", r.why) }
func (r *refusal) Unwrap() []error { return []error{r.why, block.ErrNotFound} }

// restrict has a new lane ask only the peers that prove its ticket. If the ticket has already ended, the lane
// asks only the issuer, which knows the CIDs and may have published the content since.
func (h *Holders) restrict(l *lane) {
	t := l.ticket
	h.meetIssuer(t)
	l.releaseLabels = h.o.Labels.Use(t.labelScope())
	l.SearchBy(t.key)

	// The keyring may have a newer entry for the ticket than the lane has. Only the lane of a valid ticket is
	// registered.
	h.mu.Lock()
	why := t.ended()
	if current := h.ring.byScope[t.scope]; current != nil {
		why = current.ended()
	}
	if why == nil {
		h.lanes[l] = struct{}{}
	}
	h.mu.Unlock()

	// Other holders are asked only after the issuer has answered, or has had its time.
	if why == nil {
		l.Restrict(func(p peer.ID) bool { return (p == t.Peer.ID || l.issuerAsked.Load()) && h.mayLearnCIDs(p, t) })
	} else {
		l.ended.Store(&why)
		l.Restrict(func(p peer.ID) bool { return p == t.Peer.ID })
	}

	// The lane's labels stay in use for lateTime after its end, since blocks may still arrive.
	h.spawn(func(ctx context.Context) {
		defer l.releaseLabels()
		if why == nil {
			h.keepProving(ctx, l)
		}
		notify.Wait(ctx, l.done)
		h.mu.Lock()
		delete(h.lanes, l)
		h.mu.Unlock()
		backoff.Sleep(ctx, lateTime)
	})
}

// keepProving proves the ticket of a lane until the lane ends or the ticket expires. It proves it to the issuer,
// and to every peer that speaks the protocol and is connected or connects later. Receivers that know each other
// therefore swarm at once, and a proof survives a reconnect.
func (h *Holders) keepProving(ctx context.Context, l *lane) {
	t := l.ticket
	identified, err := h.net.Host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		l.end(fmt.Errorf("watch connections: %w", err))
		return
	}

	var first sync.WaitGroup
	var later errgroup.Group
	later.SetLimit(proofsMax)
	ctx, cancel := context.WithCancel(ctx)
	defer func() { cancel(); _ = identified.Close(); first.Wait(); _ = later.Wait() }() // neither fails
	proven := h.followed(t) && !l.follows.Load()                                        // a version may take hundreds of lanes

	// The first proofs go to the issuer and the connected peers, unless a follower's lane keeps the proofs already.
	first.Go(func() {
		if !t.issued && !proven {
			h.consultIssuer(ctx, t)
		}
		l.issuerAsked.Store(true)
		h.Reconsider()
	})
	if !proven {
		first.Go(func() { h.proveToConnected(ctx, t) })
	}

	// Later proofs go to the peers that connect.
	var expiry <-chan time.Time
	if !t.Expires.IsZero() {
		expiry = time.After(time.Until(t.Expires))
	}
	for {
		select {
		case e := <-identified.Out():
			if e := e.(event.EvtPeerIdentificationCompleted); slices.Contains(e.Protocols, protocolID) {
				later.TryGo(func() error { _ = h.prove(ctx, e.Peer, t); return nil }) // a search finds the rest
			}
		case <-expiry:
			l.end(ticket.ErrExpired)
		case <-l.done:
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
