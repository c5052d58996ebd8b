package holders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/outage"
)

const (
	// gossipPolls is how many other holders a follower polls at a time. Each poll picks one at random, so neither a
	// stale nor a lying holder can keep a head from it.
	gossipPolls = 3
	// issuerPauseMax is the longest pause between two dials of an issuer that is away.
	issuerPauseMax = 4 * time.Second
	// issuerLookupPeriod is the number of failed dials after which the issuer is looked up, in case it has
	// moved.
	issuerLookupPeriod = 8
)

// ErrNoVersion means that no holder of a live ticket has answered.
var ErrNoVersion = errors.New("neither the publisher nor a follower can be reached")

// The values of Version.Source.
const (
	SourcePublisher = "publisher"
	SourceFollowers = "followers"
	SourceNone      = "none"
)

// Version is node.Version.
type Version struct {
	Cid      cid.Cid
	Sequence uint64
	Source   string
}

// version describes the head of a ticket. It labels the root, which must stay private when the next head replaces it.
func (h *Holders) version(ctx context.Context, t *heldTicket) Version {
	v := Version{t.head.Root, t.head.Sequence, SourceNone}
	if !t.issued && v.Cid.Defined() {
		h.o.Blocks.Claim(ctx, t.label(), v.Cid)
	}
	if t.issued || h.issuerAnswers(t) {
		v.Source = SourcePublisher
	} else if len(h.otherHolders(t)) > 0 {
		v.Source = SourceFollowers
	}
	return v
}

// otherHolders returns up to holdersMax random peers that have proven a ticket, but not its issuer.
func (h *Holders) otherHolders(t *heldTicket) (peers []peer.ID) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for p, proven := range h.grants {
		if _, ok := proven[t.scope]; ok && p != t.Peer.ID {
			peers = append(peers, p)
		}
	}
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:min(len(peers), holdersMax)]
}

// followed reports whether Follow runs for a received ticket.
func (h *Holders) followed(t *heldTicket) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for s := range h.sessions {
		if s.ticket.scope == t.scope && s.follows.Load() {
			return true
		}
	}
	return false
}

// Newest returns the newest version of a live ticket that was issued or received.
func (h *Holders) Newest(ctx context.Context, given ticket.Ticket) (Version, error) {
	scope := newHeldTicket(given, time.Time{}).scope
	t, _, err := h.currentToOwner(scope)
	if err == nil && !t.issued {
		err = h.awaitHead(ctx, t)
	}
	t, _, ended := h.currentToOwner(scope)
	if err := cmp.Or(ended, ctx.Err(), err); err != nil {
		return Version{}, err
	}
	return h.version(ctx, t), nil
}

// awaitHead is catchUp for a caller that may have patience. It then tries a silent issuer for as long as a fetch does.
func (h *Holders) awaitHead(ctx context.Context, t *heldTicket) error {
	began, patience := time.Now(), redial.PatienceOf(ctx)
	var contactTime time.Duration
	err := h.catchUp(ctx, t)
	for err != nil {
		if errors.Is(err, ticket.ErrPaused) {
			return fmt.Errorf("%w, and no follower can be reached", err)
		}
		contactTime = max(contactTime, outage.ContactTimeAfter(h.net.Host, t.Ticket, err))
		isOver := patience.Resumed || time.Since(began) >= min(contactTime, patience.Limit)
		if isOver || dialerr.Gone(err) || h.validTicket(t.scope) == nil || !backoff.Sleep(ctx, redial.Pause) {
			return fmt.Errorf("%w: %v", ErrNoVersion, err)
		}

		patience.Tell(redial.PeerSilent)
		done := redial.Await(h.net.Host, t.Peer)
		err = h.catchUp(ctx, t)
		done()
	}

	if contactTime > 0 {
		patience.Tell(redial.Moving)
	}
	return nil
}

// catchUp asks the issuer for its head, and the other holders if the issuer is slow or away. If none answers, it returns
// the issuer's error.
func (h *Holders) catchUp(ctx context.Context, t *heldTicket) error {
	// settle ends all remaining requests, once there is an answer or the ticket is no longer valid.
	ctx, settle := context.WithCancel(ctx)
	defer settle()

	var issuerErr error
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		issuerErr = h.askIssuer(ctx, t)
		if issuerErr == nil || h.validTicket(t.scope) == nil {
			settle()
		}
	}()

	// The issuer has issuerWait to itself. If that settles nothing, find the other holders and poll them all at once.
	var answered atomic.Bool
	sleep(ctx, asked, issuerWait)
	if ctx.Err() == nil {
		var tasks sync.WaitGroup
		tasks.Go(func() { h.proveToConnected(ctx, t) })
		h.lookForOthers(ctx, t)
		tasks.Wait()

		brief, cancel := context.WithTimeout(ctx, proofTime)
		defer cancel()
		for _, p := range append(h.otherHolders(t), t.Peer.ID) { // the search may have found the issuer too
			tasks.Go(func() { answered.CompareAndSwap(false, h.poll(brief, p, t, 0) == nil) })
		}
		tasks.Wait()
		if answered.Load() {
			settle()
		}
	}

	<-asked
	if answered.Load() {
		return nil
	}
	return issuerErr
}

// askIssuer asks the issuer for its head, and again after a quick failure. Over TCP, a dial that collides with the
// issuer's own fails on both sides, and an issuer on the local network dials each new node that it discovers.
func (h *Holders) askIssuer(ctx context.Context, t *heldTicket) error {
	for began := time.Now(); ; {
		err := h.pollIssuer(ctx, t, 0, true)
		if err == nil || h.validTicket(t.scope) == nil || time.Since(began) > issuerWait {
			return err
		}
		if !backoff.Sleep(ctx, pollInterval+rand.N(pollInterval)) {
			return err
		}
	}
}

// pollIssuer dials the issuer and polls it. If the dial fails and search is set, it looks the issuer up in the DHT.
// A limited relay connection is sufficient.
func (h *Holders) pollIssuer(ctx context.Context, t *heldTicket, wait time.Duration, search bool) error {
	if !h.connected(t.Peer.ID) {
		h.meetIssuer(t)
		err := redial.Dial(ctx, h.net.Host, t.Peer)
		if err != nil && search {
			h.findIssuer(ctx, t)
		}
		if err != nil && !h.connected(t.Peer.ID) {
			return err
		}
	}
	return h.poll(ctx, t.Peer.ID, t, wait)
}

// Follow passes the newest version of a live ticket that was issued or received to yield, and again whenever it
// differs. It returns nil when yield returns false, and else why the ticket or ctx has ended.
func (h *Holders) Follow(ctx context.Context, given ticket.Ticket, yield func(Version) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	scope := newHeldTicket(given, time.Time{}).scope
	if t := h.validTicket(scope); t != nil && !t.issued {
		h.keepCurrent(ctx, t)
	}
	for last := (Version{}); ; {
		t, news, err := h.currentToOwner(scope)
		if given.Expired(time.Now()) { // its issuer forgets it then
			err = ticket.ErrExpired
		}
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		if v := h.version(ctx, t); v != last && v.Cid.Defined() {
			last = v
			if !yield(v) {
				return nil
			}
		}
		pause := headWait // an expiry does not close news, and the clock may jump
		if !given.Expires.IsZero() {
			pause = min(pause, max(time.Until(given.Expires), redial.Pause))
		}
		sleep(ctx, news, pause)
	}
}

// keepCurrent catches up, and then keeps a ticket's head and proofs current until ctx ends. The caller must ensure that
// closing the node ends ctx.
func (h *Holders) keepCurrent(ctx context.Context, t *heldTicket) {
	s := h.NewReader(ctx, h.o.Blocks.For(access.Owner), nil).sessionOf(t) // no other goroutine has that reader
	s.releaseLabels()                                                     // it fetches no block
	_ = h.catchUp(ctx, t)                                                 // the polls go on trying
	s.follows.Store(true)

	// Look for other holders until a head is known, and then join them.
	h.spawn(func(context.Context) {
		for pause := range backoff.Delays(meetPause, meetPauseMax) {
			if hasHead, _ := h.Advertises(ctx, t.key); hasHead || !backoff.Sleep(ctx, pause) {
				break
			}
			h.lookForOthers(ctx, t)
		}
		h.joinOthers(ctx, t, s.done)
	})

	// Poll the issuer, with longer pauses while that fails.
	h.spawn(func(context.Context) {
		for failures := 0; backoff.Sleep(ctx, backoff.Delay(pollInterval, issuerPauseMax, failures)); {
			failures++
			if h.pollIssuer(ctx, t, headWait, failures%issuerLookupPeriod == 0) == nil {
				failures = 0
			} else {
				liveness.Check(ctx, h.net.Host, t.Peer.ID)
			}
		}
	})

	h.spawn(func(context.Context) { h.sendReceipts(ctx, t) })

	// Poll other holders too, so that heads spread while the issuer is away. A poller without a peer waits for news.
	for i := range gossipPolls {
		h.spawn(func(context.Context) {
			for backoff.Sleep(ctx, redial.Pause) {
				_, news, _ := h.current(t.scope)
				if peers := h.otherHolders(t); i >= len(peers) {
					notify.Wait(ctx, news)
				} else if h.poll(ctx, peers[i], t, headWait) != nil {
					liveness.Check(ctx, h.net.Host, peers[i])
				}
			}
		})
	}
}
