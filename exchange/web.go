package exchange

import (
	"context"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/swap"
)

// A search may find providers that speak only HTTP. They then get the session's wants in place of swap, which would
// search again for every block. Peers keep priority: while they deliver, HTTP gets only what swap gives up.

const (
	// webProvidersMax is how many URLs a session uses.
	webProvidersMax = 16
	// webRequestsMax is how many blocks a session requests at a time.
	webRequestsMax = 16
	// webHedgeTime is how long an HTTP request may take before peers are asked too. A session does so once in that time.
	webHedgeTime = 2 * time.Second
	// peersFirstTime is how long a block from a peer keeps the session's wants with the peers.
	peersFirstTime = 5 * time.Second
)

// Web fetches blocks from providers that have an HTTP address. Its methods must be safe for concurrent use.
type Web interface {
	// Split returns the usable URLs among a provider's addresses, and the addresses that are not for HTTP.
	Split(addrs []ma.Multiaddr) (urls []string, rest []ma.Multiaddr)
	// Fetch returns a block from a URL, within its own limits of time and size.
	Fetch(ctx context.Context, url string, c cid.Cid) (block.Block, error)
}

// webFetch is the HTTP side of a session. Only the loop touches it.
type webFetch struct {
	urls    []string // the one that delivered last comes first
	wants   map[cid.Cid]webWant
	queue   []cid.Cid
	running int
	hedged  time.Time
}

// webWant is the state of a block in a webFetch.
type webWant uint8

const (
	webUntried webWant = iota
	webPending         // queued or requested
	webMissed          // no URL had it
)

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
		for _, c := range d.x.waitedBy(id) {
			if w.wants[c] == webMissed {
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
	return s == nil || time.Since(time.Unix(0, s.peersFed.Load())) < peersFirstTime
}

// wantByCID requests blocks that no swarm fetches: from the session's HTTP providers, or else from peers.
func (d *driver) wantByCID(ctx context.Context, id uint64, cids []cid.Cid) {
	if d.webs[id] != nil && !d.peersDeliver(id) {
		cids = slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return d.askWeb(ctx, id, c) })
	}
	if len(cids) > 0 {
		d.step(ctx, swap.Want{Session: id, Cids: cids})
	}
}

// askWeb queues a block for the session's HTTP providers, and reports whether they may still deliver it.
func (d *driver) askWeb(ctx context.Context, id uint64, c cid.Cid) bool {
	w := d.webs[id]
	if w == nil {
		return false
	}
	if w.wants[c] == webUntried && len(w.wants) < waitersMax {
		w.wants[c], w.queue = webPending, append(w.queue, c)
		d.later(func() { d.pumpWeb(ctx, id) })
	}
	return w.wants[c] == webPending
}

// webHopes is asked when swap gives a block up. A miss is forgotten then, so that a later Get tries again.
func (d *driver) webHopes(ctx context.Context, id uint64, c cid.Cid) bool {
	if w := d.webs[id]; w != nil && w.wants[c] == webMissed {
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
			d.webMissed(ctx, id, c)
		default:
			w.running++
			urls := slices.Clone(w.urls)
			d.async(ctx, func() any { return d.x.fetchWeb(ctx, s, urls, c) })
		}
	}
}

// fetchWeb tries the URLs in order, and returns the input that tells the loop of the outcome.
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
	for _, url := range urls {
		b, err := x.o.Web.Fetch(ctx, url, c)
		if err != nil {
			x.log.Debug("fetch over HTTP", "err", err)
			continue
		}
		x.down.pass(b.Size(), ctx.Done(), func() {})
		if x.unsaved.Acquire(ctx, int64(b.Size())) == nil {
			return arrival{func(ctx context.Context, d *driver) { d.webAnswered(ctx, s.id, c, url, b) }, int64(b.Size())}
		}
	}
	return func(ctx context.Context, d *driver) { d.webAnswered(ctx, s.id, c, "", block.Block{}) }
}

// webAnswered takes the block that a URL has delivered, or none.
func (d *driver) webAnswered(ctx context.Context, id uint64, c cid.Cid, url string, b block.Block) {
	w := d.webs[id]
	if w == nil {
		return
	}
	w.running--
	delete(w.wants, c)
	switch {
	case len(d.x.sessionsFor(c)) == 0: // a peer was faster
	case url == "":
		d.webMissed(ctx, id, c)
	default:
		i := slices.Index(w.urls, url)
		w.urls[0], w.urls[i] = url, w.urls[0]
		d.arrived(ctx, b, "", nil) // a URL proves no peer ID
	}
	d.pumpWeb(ctx, id)
}

// webMissed passes a block on to swap, which reports the failure if no peer has it either.
func (d *driver) webMissed(ctx context.Context, id uint64, c cid.Cid) {
	if slices.Contains(d.x.sessionsFor(c), id) {
		d.webs[id].wants[c] = webMissed
		d.step(ctx, swap.Want{Session: id, Cids: []cid.Cid{c}})
	}
}

// hedgeWeb asks peers for a block that is slow to come, and for all pending ones if peers deliver.
func (d *driver) hedgeWeb(ctx context.Context, id uint64, c cid.Cid) {
	w := d.webs[id]
	if w == nil || time.Since(w.hedged) < webHedgeTime {
		return
	}
	w.hedged = time.Now()
	cids := slices.DeleteFunc(d.x.waitedBy(id), func(other cid.Cid) bool {
		return other != c && (w.wants[other] != webPending || !d.peersDeliver(id))
	})
	if len(cids) > 0 {
		d.step(ctx, swap.Want{Session: id, Cids: cids})
	}
}
