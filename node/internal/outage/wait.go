package outage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

const (
	// steadyTime is how long a source must have been reconnected before its lack of a block is final. Identify
	// and the exchange of proofs take that long.
	steadyTime = 5 * time.Second
	// firstContactTime is how long a fetch that has not begun keeps trying a peer behind strangers' relays. That
	// peer may be replacing a lost relay, and a hole punch may need several attempts.
	firstContactTime = 30 * time.Second
	// punchContactTime replaces it for a provider that has answered through a limited relay. A series of three hole
	// punches takes about 20 s, and this lets a third series begin.
	punchContactTime = 50 * time.Second
	// silentContactTime replaces it for an issuer of which the network says nothing, as during an outage.
	silentContactTime = time.Minute
	// slowContactTime replaces it for an issuer that answers, but too slowly for a handshake and a proof.
	slowContactTime = 3 * time.Minute
	// usualContactTime is how long a first contact may take before the user is told: QUIC's head start, and TCP's handshake.
	usualContactTime = 3 * time.Second
	// The pause between two searches is the time waited divided by searchShare, within these bounds.
	searchPauseMin = 2 * time.Second
	searchPauseMax = 30 * time.Second
	searchShare    = 30
)

// A Wait keeps the fetch of one session alive while its sources are away. A block that the exchange has given up on
// is requested again when a source is back; reconnect.go redials the sources. A fetch that has not begun, or
// whose sources are connected and lack the block, fails as it does without a Wait; see firstContactTime for the exception.
type Wait struct {
	Fetch
	waits   *Waits
	o       Options
	created time.Time

	watching   sync.Once
	begun      atomic.Bool   // a block has arrived, or the ticket's issuer was ready to send one
	unpunched  atomic.Bool   // a series of hole punches with a provider has failed
	answered   atomic.Bool   // the issuer has begun a handshake, or was connected after usualContactTime
	relayMute  atomic.Bool   // isRelayMute has held for some attempt
	waiting    atomic.Bool   // see redial.PeerAway
	gets       atomic.Int32  // running calls of Retry
	parked     atomic.Int32  // of these, those that the exchange has given up
	retryToken chan struct{} // a token for the one parked call that keeps asking

	mu           sync.Mutex    // guards the following fields
	changed      chan struct{} // closed when parked calls should ask again
	since        time.Time     // when the waiting began; zero once a block has arrived
	lastProgress time.Time     // when the fetch was last seen to move
	banned       []peer.ID     // those of the sources that are not waited for
}

// New returns the Wait of a fetch. It runs nothing before the first block is asked for.
func (ws *Waits) New(f Fetch) *Wait {
	w := &Wait{Fetch: f, waits: ws, o: ws.o, created: time.Now(), retryToken: make(chan struct{}, 1), changed: make(chan struct{})}
	w.begun.Store(f.Patience.Resumed)
	return w
}

// Get is the session's GetOnLoan, repeated for as long as a source may come back.
func (w *Wait) Get(ctx context.Context, c cid.Cid, loan *recycle.Loan) (block.Block, error) {
	retried := false
	return w.Retry(ctx, c, func() (block.Block, error) {
		if retried {
			if b, err := w.o.Store.Get(ctx, c); err == nil { // it has come by another fetch or an add
				return b, nil
			}
		}
		retried = true
		return adapter.Of(w.Session).GetOnLoan(ctx, c, loan)
	})
}

// Retry repeats an attempt to fetch a block for as long as a source may come back.
func (w *Wait) Retry(ctx context.Context, c cid.Cid, attempt func() (block.Block, error)) (block.Block, error) {
	w.watching.Do(func() { w.o.Spawn(w.watch) })
	w.gets.Add(1)
	defer w.gets.Add(-1)

	// Each round is one attempt, and parks if that is worth repeating. release gives back the retry token that park may
	// have taken, so that the token covers the next attempt.
	var last *exchange.NotFoundError
	for release := func() {}; ; {
		began, changed := time.Now(), w.nextChange()
		b, err := attempt()
		release()
		missing, ok := errors.AsType[*exchange.NotFoundError](err)
		if !ok {
			return b, w.explain(c, err, last)
		}

		if waited := w.waited(); waited >= w.Patience.Limit {
			return b, fmt.Errorf("waited %s for the sender to come back: %w", waited.Round(time.Second), err)
		}
		// A first stall proves nothing: this process may itself have been suspended.
		if slept := last == nil && missing.Reason.Phase == exchange.PhaseStalled; !w.shouldRetry(missing, began, slept) {
			if missing.Reason.Phase == exchange.PhaseRefused && w.wasReachable(w.issuer().ID, began) { // receivers that have left are not the cause
				missing.Reason.Providers -= missing.Reason.Undialable
				missing.Reason.Undialable, missing.Reason.DialErr = 0, nil
			}
			return b, err
		}

		last = missing
		if release, err = w.park(ctx, changed); err != nil {
			return b, w.explain(c, fmt.Errorf("fetch %s: %w", c, err), last)
		}
	}
}

// explain adds to a timeout error that the fetch was waiting for its sender.
func (w *Wait) explain(c cid.Cid, err error, last *exchange.NotFoundError) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if last == nil && !w.waiting.Load() {
		return err
	}
	err = &exchange.TimeoutError{Cid: c, Step: string(redial.PeerAway)}
	if last == nil {
		return fmt.Errorf("%w for the sender to come back", err)
	}
	return fmt.Errorf("%w for the sender to come back: %v", err, last)
}

// shouldRetry reports whether a block is worth another attempt, after the attempt that started at began has
// failed.
func (w *Wait) shouldRetry(missing *exchange.NotFoundError, began time.Time, slept bool) bool {
	sources := w.sources(w.Session.Progress())
	wasUnreachable := func(p peer.AddrInfo) bool { return !w.wasReachable(p.ID, began) }
	switch issuer := w.issuer(); {
	case !w.begun.Load():
		return w.seeksFirstContact(missing)
	case slept:
		return true
	case len(sources) == 0: // they were forgotten in a restart
		return missing.Reason.Phase != exchange.PhaseRefused
	case issuer.ID == sources[0].ID: // other receivers have no more than the issuer
		// On a congested line the proof may pass, while the exchange cannot agree on a protocol and asks nobody.
		return missing.Reason.Asked == 0 || wasUnreachable(issuer)
	}
	return slices.ContainsFunc(sources, wasUnreachable)
}

// seeksFirstContact reports whether a fetch that has not begun goes on trying: see firstContactTime.
func (w *Wait) seeksFirstContact(missing *exchange.NotFoundError) bool {
	if w.issuerIsSlow(missing) {
		return true
	}
	if time.Since(w.created) >= min(w.contactTime(missing), w.Patience.Limit) {
		return false
	}
	if w.issuer().ID != "" {
		return w.Ticket.Internet
	}
	if w.waited() > 0 {
		return true // a retry may have joined the end of a running search, and so have seen no provider
	}
	if missing.Reason.Phase == exchange.PhaseUndialable && missing.Reason.Undialable > 1 {
		return true // the error is that of one provider, and another may be behind relays
	}
	err := missing.Reason.DialErr
	isRelayed := func(m dialerr.Miss) bool { return maddr.IsRelayed(m.Addr) }
	return errors.Is(err, dialerr.ErrNoHole) || slices.ContainsFunc(dialerr.Misses(err), isRelayed)
}

// contactTime returns the age of a fetch up to which it begins another attempt at its first contact.
func (w *Wait) contactTime(missing *exchange.NotFoundError) time.Duration {
	if errors.Is(missing.Reason.DialErr, dialerr.ErrNoHole) {
		w.unpunched.Store(true) // the error of a later attempt may be another provider's
	}
	if w.unpunched.Load() && w.issuer().ID == "" {
		return punchContactTime
	}
	return firstContactTime
}

// issuerIsSlow reports whether the first contact with a ticket's issuer is still under way, or may have failed for the
// line's sake. A bad line ends attempts with many errors, so once it has shown itself, only the network's word counts.
func (w *Wait) issuerIsSlow(missing *exchange.NotFoundError) bool {
	issuer, age := w.issuer().ID, time.Since(w.created)
	if issuer == "" || age >= slowContactTime {
		return false
	}
	running, slow := w.Ticket.Contact()
	isRetry := w.waited() > 0
	tried := running || isRetry
	if tried && (w.connected(issuer) || redial.Promising(w.o.Host, issuer)) {
		return true
	}

	err := missing.Reason.DialErr
	if dialerr.Slow(err) {
		w.answered.Store(true)
	}
	if isRelayMute(w.Ticket.Internet, err) {
		w.relayMute.Store(true)
	}
	switch {
	case dialerr.Gone(err):
		return false
	case w.answered.Load(), slow:
		return true
	case age >= silentContactTime, !w.mayBeCutOff():
		return false
	default:
		return isRetry || dialerr.Unanswered(err)
	}
}

// mayBeCutOff reports whether an outage would explain the issuer's silence as well as its router does.
func (w *Wait) mayBeCutOff() bool {
	return w.relayMute.Load() || !redial.BehindNAT(w.o.Host, w.issuer())
}

// isRelayMute reports whether a dial has had no answer from a relay that the issuer has named. Strangers' relays are often gone.
func isRelayMute(internet bool, dialErr error) bool {
	return !internet && dialerr.RelayUnanswered(dialErr)
}

// ContactTimeAfter returns how long a ticket's issuer is worth trying after a failure, which is 0 unless a bad line explains it.
func ContactTimeAfter(h host.Host, t ticket.Ticket, err error) time.Duration {
	switch {
	case dialerr.Of(err) == dialerr.Stalled:
		return slowContactTime
	case isRelayMute(t.Internet, err), dialerr.Unanswered(err) && !redial.BehindNAT(h, t.Peer):
		return silentContactTime
	}
	return 0
}

// Phase returns the phase of a fetch that lacks its sources, or "".
func (w *Wait) Phase() string {
	switch {
	case w.awaitsFirstAnswer():
		return string(redial.PeerSilent)
	case w.waiting.Load():
		return string(redial.PeerAway)
	}
	return ""
}

// awaitsFirstAnswer reports whether the fetch is held up by an issuer that has not connected in the usual time, and
// that issuerIsSlow goes on trying.
func (w *Wait) awaitsFirstAnswer() bool {
	issuer := w.issuer()
	if issuer.ID == "" || w.begun.Load() || time.Since(w.created) < usualContactTime {
		return false
	}
	return !w.connected(issuer.ID) && w.mayBeCutOff()
}

// wasReachable reports whether a peer could be asked throughout an attempt.
func (w *Wait) wasReachable(p peer.ID, began time.Time) bool {
	w.mu.Lock()
	lastProgress := w.lastProgress
	w.mu.Unlock()
	return w.proven(p) && slices.ContainsFunc(w.o.Host.Network().ConnsToPeer(p), func(c network.Conn) bool {
		stat := c.Stat()
		lasted := !stat.Opened.After(began) && time.Since(stat.Opened) >= max(steadyTime, netpath.OfConn(w.o.Host, c).Timeout(0))
		return !stat.Limited && (stat.Opened.Before(lastProgress) || lasted)
	})
}

func (w *Wait) connected(p peer.ID) bool {
	return w.o.Host.Network().Connectedness(p) != network.NotConnected
}

func (w *Wait) proven(p peer.ID) bool {
	return w.Ticket == nil || w.Ticket.Proven(p)
}

// issuer returns the peer that has issued the session's ticket, if that is another node.
func (w *Wait) issuer() peer.AddrInfo {
	if w.Ticket == nil {
		return peer.AddrInfo{}
	}
	return w.Ticket.Issuer
}

// sources returns the peers that are waited for, the issuer first, and notes how far the fetch has come.
func (w *Wait) sources(p exchange.Progress) (list []peer.AddrInfo) {
	issuer := w.issuer()
	if issuer.ID != "" {
		list = append(list, issuer)
	}
	connected := issuer.ID != "" && redial.Connected(w.o.Host, issuer.ID)
	if p.Blocks > 0 || p.Arriving > 0 || (connected && w.proven(issuer.ID)) {
		w.begun.Store(true)
	}
	if connected && time.Since(w.created) >= usualContactTime {
		w.answered.Store(true)
	}
	for _, s := range p.Sources {
		if s.Bytes > 0 && s.Peer != issuer.ID {
			list = append(list, peer.AddrInfo{ID: s.Peer})
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	banned := func(p peer.AddrInfo) bool { return slices.Contains(w.banned, p.ID) }
	known := len(list) > 0
	list = slices.DeleteFunc(list, banned)
	if known && len(list) == 0 {
		w.begun.Store(false) // no source is left to come back
	}
	return list
}

// park blocks until it is time for another attempt, after which release must be called. One parked call at a
// time also retries on a timer, since any connected peer may have got the block meanwhile.
func (w *Wait) park(ctx context.Context, changed <-chan struct{}) (release func(), err error) {
	w.parked.Add(1)
	defer w.parked.Add(-1)
	w.startClock()
	select {
	case w.retryToken <- struct{}{}:
		release = func() { <-w.retryToken }
		select {
		case <-time.After(w.searchPause()):
		case <-changed:
		case <-ctx.Done():
		case <-w.Done:
		}
		return release, nil // the attempt reports the end of either context
	case <-changed:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-w.Done:
	}
	return func() {}, nil
}

func (w *Wait) searchPause() time.Duration {
	return min(max(w.waited()/searchShare, searchPauseMin), searchPauseMax)
}

func (w *Wait) nextChange() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

// wake has the parked calls ask again.
func (w *Wait) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.changed)
	w.changed = make(chan struct{})
}

// startClock starts the time that counts against patience.Limit, unless it is already running.
func (w *Wait) startClock() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		w.since = time.Now()
	}
}

func (w *Wait) noteMoving() {
	w.waiting.Store(false)
	w.mu.Lock()
	w.since, w.lastProgress = time.Time{}, time.Now()
	w.mu.Unlock()
	w.wake()
}

// waited returns how long ago the waiting began.
func (w *Wait) waited() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		return 0
	}
	return time.Since(w.since)
}
