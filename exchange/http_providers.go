package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// A search may find providers that speak only HTTP. They then get the session's wants in place of swap, which would
// search again for every block. Peers keep priority: while they deliver, HTTP gets only the blocks that swap gives up.

const (
	// webProvidersMax is how many URLs a session uses.
	webProvidersMax = 16
	// webRequestsMax is how many blocks a session requests at a time.
	webRequestsMax = 16
	// webHedgeTime is how long an HTTP request may take before peers are asked too. A session does so once in that time.
	webHedgeTime = 2 * time.Second
	// peersFirstTime is how long a block from a peer keeps the session's wants with the peers.
	peersFirstTime = 5 * time.Second
	// webRetryTime is how long after the first request for a block another may begin. It covers a provider's restart
	// and the usual Retry-After of a rate limit.
	webRetryTime = 30 * time.Second
	// webSearchPause is how often a session whose HTTP providers are slow or failing asks the routers for others.
	webSearchPause = 10 * time.Second
)

// Web fetches blocks from providers that have an HTTP address. Its methods must be safe for concurrent use.
type Web interface {
	// Split returns the usable URLs among a provider's addresses, and the addresses that are not for HTTP.
	Split(addrs []ma.Multiaddr) (urls []string, rest []ma.Multiaddr)
	// Fetch returns a block from a URL, within its own limits of time and size. An error with the method
	// RetryAt() time.Time is temporary, and says when to ask again.
	Fetch(ctx context.Context, url string, c cid.Cid) (block.Block, error)
}

// retryable is a temporary error of Web.Fetch.
type retryable interface {
	error
	RetryAt() time.Time
}

// webFetch is the HTTP side of a session. Only the loop touches it.
type webFetch struct {
	urls     []string // the one that delivered last comes first
	wants    map[cid.Cid]webWant
	queue    []cid.Cid
	running  int
	hedged   time.Time
	searched time.Time // see maySearchPublic
}

// webWant is the state of a block in a webFetch.
type webWant uint8

const (
	webUntried webWant = iota
	webPending         // queued or requested
	webMissed          // no URL had it
	webFailed          // no URL gave an answer
)

func (w webWant) givenUp() bool { return w == webMissed || w == webFailed }

// isPublic reports whether a session hides nothing from strangers. Exchange.mu is held.
func (s *Session) isPublic() bool { return s != nil && s.may == nil && !s.by.Defined() }

func (x *Exchange) publicSession(id uint64) *Session {
	x.mu.Lock()
	defer x.mu.Unlock()
	if s := x.sessions[id]; s.isPublic() {
		return s
	}
	return nil
}

// maySearchPublic reports whether a session's search for a block goes to Options.Public. A provider's outage passes
// all pending blocks to swap, and the routers would name the same provider for each.
func (d *driver) maySearchPublic(id uint64, c cid.Cid) bool {
	switch w := d.webs[id]; {
	case d.x.publicSession(id) == nil:
		return false
	case w == nil || w.wants[c] == webMissed || d.peersDeliver(id):
		return true
	case time.Since(w.searched) >= webSearchPause:
		w.searched = time.Now()
		return true
	}
	return false
}

// foundURLs gives a provider's URLs to the public sessions that searched for it, or that wait for the block.
func (d *driver) foundURLs(ctx context.Context, a swap.Find, urls []string) {
	for _, id := range slices.Concat(a.Sessions, d.x.sessionsFor(a.Cid)) {
		if d.x.publicSession(id) == nil {
			continue
		}

		w := d.webs[id]
		if w == nil {
			w = &webFetch{wants: make(map[cid.Cid]webWant)}
			d.webs[id] = w
		}

		known := len(w.urls)
		for _, u := range urls {
			if len(w.urls) < webProvidersMax && !slices.Contains(w.urls, u) {
				w.urls = append(w.urls, u)
			}
		}
		if len(w.urls) == known {
			continue
		}

		// A new URL may have the blocks that the earlier ones failed to deliver. While peers deliver, only the block of
		// the search goes to HTTP.
		for _, c := range d.x.wantedBy(id) {
			if w.wants[c].givenUp() {
				delete(w.wants, c)
			}
			if c == a.Cid || !d.peersDeliver(id) {
				d.askWeb(ctx, id, c)
			}
		}
	}
}

// peersDeliver reports whether a peer has sent the session a block lately.
func (d *driver) peersDeliver(id uint64) bool {
	s := d.x.publicSession(id)
	return s == nil || time.Since(time.Unix(0, s.lastPeerBlock.Load())) < peersFirstTime
}

// wantByCID requests blocks that no swarm fetches: from the session's HTTP providers, or else from peers.
func (d *driver) wantByCID(ctx context.Context, id uint64, cids []cid.Cid) {
	if d.webs[id] != nil && !d.peersDeliver(id) {
		cids = slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return d.askWeb(ctx, id, c) })
	}
	if len(cids) > 0 {
		d.stepSwap(ctx, swap.Want{Session: id, Cids: cids})
	}
}

// askWeb queues a block for the session's HTTP providers, and reports whether they may still deliver it.
func (d *driver) askWeb(ctx context.Context, id uint64, c cid.Cid) bool {
	w := d.webs[id]
	if w == nil {
		return false
	}
	if w.wants[c] == webUntried && len(w.wants) < waitersMax {
		w.wants[c] = webPending
		w.queue = append(w.queue, c)
		d.later(func() { d.pumpWeb(ctx, id) })
	}
	return w.wants[c] == webPending
}

// webMayDeliver is askWeb for a block that swap has given up. An earlier miss is forgotten then, so that a later
// Get tries again.
func (d *driver) webMayDeliver(ctx context.Context, id uint64, c cid.Cid) bool {
	if w := d.webs[id]; w != nil && w.wants[c].givenUp() {
		delete(w.wants, c)
		return false
	}
	return d.askWeb(ctx, id, c)
}

// pumpWeb starts queued requests.
func (d *driver) pumpWeb(ctx context.Context, id uint64) {
	for w := d.webs[id]; w != nil && w.running < webRequestsMax && len(w.queue) > 0; {
		c := w.queue[0]
		w.queue = w.queue[1:]
		switch s := d.x.publicSession(id); {
		case !slices.Contains(d.x.sessionsFor(c), id):
			delete(w.wants, c)
		case s == nil: // it has been restricted since
			d.webGaveUp(ctx, id, c, webMissed)
		default:
			w.running++
			urls := slices.Clone(w.urls)
			d.async(ctx, func() any { return d.x.fetchWeb(ctx, s, urls, c) })
		}
	}
}

// fetchWeb fetches a block, and returns the input that tells the loop of the outcome.
func (x *Exchange) fetchWeb(run context.Context, s *Session, urls []string, c cid.Cid) any {
	ctx, cancel := context.WithCancel(run)
	defer cancel()
	x.spawn(func() {
		for hedge := time.Tick(webHedgeTime); ctx.Err() == nil; {
			select {
			case <-hedge:
				x.post(ctx, func(ctx context.Context, d *driver) { d.hedgeWeb(ctx, s.id, c) })
			case <-s.done:
				cancel()
			case <-ctx.Done():
			}
		}
	})
	got := x.tryURLs(ctx, s, urls, c)
	answered := func(ctx context.Context, d *driver) { d.webAnswered(ctx, s.id, c, got) }
	if got.url != "" {
		size := got.block.Size()
		x.down.pass(size, ctx.Done(), func() {})
		if x.unsaved.Acquire(ctx, int64(size)) == nil {
			return arrival{event: answered, size: int64(size)}
		}
		got = webAnswer{state: webFailed}
	}
	return answered
}

// webAnswer is a block and the URL that has delivered it, or else the state in which the block is given up.
type webAnswer struct {
	block block.Block
	url   string
	state webWant
}

// tryURLs asks the URLs in order, and then again those whose failure is temporary. It notes failures in the session.
func (x *Exchange) tryURLs(ctx context.Context, s *Session, urls []string, c cid.Cid) webAnswer {
	var failure *error
	// none is the answer if no URL delivers. It counts as a miss once any URL has said that it lacks the block.
	none := webAnswer{state: webFailed}
	end := time.Now().Add(webRetryTime)
	for {
		// One round. The next takes the URLs that may be retried before end, and begins when the first of them may.
		var again []string
		pause := webRetryTime
		for _, url := range urls {
			b, err := x.o.Web.Fetch(ctx, url, c)
			switch retry, temporary := errors.AsType[retryable](err); {
			case err == nil:
				s.webErr.CompareAndSwap(failure, nil)
				return webAnswer{block: b, url: url}
			case ctx.Err() != nil:
				return none
			case temporary && retry.RetryAt().Before(end):
				again = append(again, url)
				pause = min(pause, time.Until(retry.RetryAt()))
			case errors.Is(err, block.ErrNotFound):
				none.state = webMissed
			}
			x.log.Debug("fetch over HTTP", "cid", c, "url", url, "err", err)
			failure = new(fmt.Errorf("HTTP provider %s: %w", url, err))
			s.webErr.Store(failure)
		}

		// Peers may be asked during the pause. If the session no longer waits for the block after it, stop.
		urls = again
		if len(urls) == 0 || time.Now().After(end) {
			return none
		}
		x.post(ctx, func(ctx context.Context, d *driver) { d.hedgeWeb(ctx, s.id, c) })
		if !backoff.Sleep(ctx, pause) || !slices.Contains(x.sessionsFor(c), s.id) {
			return none
		}
	}
}

// webFailure returns the session's last failure at an HTTP provider, unless that block has arrived since.
func (s *Session) webFailure() error {
	if err := s.webErr.Load(); err != nil {
		return *err
	}
	return nil
}

// webAnswered takes the outcome of fetchWeb.
func (d *driver) webAnswered(ctx context.Context, id uint64, c cid.Cid, got webAnswer) {
	w := d.webs[id]
	if w == nil {
		return
	}
	w.running--
	delete(w.wants, c)
	switch {
	case len(d.x.sessionsFor(c)) == 0: // a peer was faster
	case got.url == "":
		d.webGaveUp(ctx, id, c, got.state)
	default:
		i := slices.Index(w.urls, got.url)
		w.urls[0], w.urls[i] = got.url, w.urls[0]
		d.deliverAndCancel(ctx, swarm.Deliver{Block: got.block}) // a URL proves no peer ID
	}
	d.pumpWeb(ctx, id)
}

// webGaveUp passes a block on to swap, which reports the failure if no peer has it either.
func (d *driver) webGaveUp(ctx context.Context, id uint64, c cid.Cid, state webWant) {
	if slices.Contains(d.x.sessionsFor(c), id) {
		d.webs[id].wants[c] = state
		d.stepSwap(ctx, swap.Want{Session: id, Cids: []cid.Cid{c}})
	}
}

// hedgeWeb asks peers for a block that is slow to come, and for all pending ones if peers deliver.
func (d *driver) hedgeWeb(ctx context.Context, id uint64, c cid.Cid) {
	w := d.webs[id]
	if w == nil || time.Since(w.hedged) < webHedgeTime {
		return
	}
	w.hedged = time.Now()
	cids := slices.DeleteFunc(d.x.wantedBy(id), func(other cid.Cid) bool {
		return other != c && (w.wants[other] != webPending || !d.peersDeliver(id))
	})
	if len(cids) > 0 {
		d.stepSwap(ctx, swap.Want{Session: id, Cids: cids})
	}
}
