package holders

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// meetDelay is how long a fetch by ticket runs before it advertises itself and looks for other receivers: a
	// shorter one is not worth a search. Any later, a crowd has begun whole leaves that it could have passed on in slices.
	meetDelay = 500 * time.Millisecond
	// announceDelay replaces it for the public network, where a record costs dozens of connections.
	announceDelay = 2 * time.Second
	// meetPause is the pause before the second search. It doubles up to meetPauseMax.
	meetPause    = 5 * time.Second
	meetPauseMax = time.Minute
	// meetTime is how long a search may take.
	meetTime = 30 * time.Second
	// holdersMax is how many holders one search connects to, and meetingsMax how many fetches search at a time.
	holdersMax  = 16
	meetingsMax = 16
	// pollInterval is how often the progress of a fetch or of other receivers is checked.
	pollInterval = 200 * time.Millisecond
)

// startRendezvous lets the receivers of a ticket find each other until done is closed. They then fetch from one another,
// and the issuer may leave early.
func (h *Holders) startRendezvous(t *heldTicket, done <-chan struct{}) {
	select {
	case h.meetings <- struct{}{}:
		h.spawn(func(ctx context.Context) { h.joinOthers(ctx, t, done); <-h.meetings })
	default: // there are other sources
	}
}

func (h *Holders) joinOthers(ctx context.Context, t *heldTicket, done <-chan struct{}) {
	// The first pause outlasts the fetch: a finished receiver is of use to others.
	if !backoff.Sleep(ctx, meetDelay) || !h.awaitRoot(ctx, t.key, done) {
		return
	}
	if err := h.net.Router.ProvideNew(ctx, t.key); err != nil && ctx.Err() == nil {
		h.o.Logger.Warn("cannot publish the provider record of a ticket", "ticket", t.Secret.ID(), "err", err)
	}
	for pause := range backoff.Delays(meetPause, meetPauseMax) {
		if notify.Closed(done) {
			return
		}
		h.lookForOthers(ctx, t)
		if !sleep(ctx, done, pause) {
			return
		}
	}
}

// awaitRoot reports whether the root of a ticket's content arrives before its fetch is done.
func (h *Holders) awaitRoot(ctx context.Context, key cid.Cid, done <-chan struct{}) bool {
	for fetching := true; ; fetching = sleep(ctx, done, pollInterval) {
		if !fetching && h.net.Exchange.Flush(ctx) != nil {
			return false
		}
		if here, err := h.Advertises(ctx, key); here || err != nil || !fetching {
			return here
		}
	}
}

// lookForOthers greets the providers of a ticket's key.
func (h *Holders) lookForOthers(ctx context.Context, t *heldTicket) {
	ctx, cancel := context.WithTimeout(ctx, netpath.Stretch(h.net.Host, meetTime))
	defer cancel()
	var greetings sync.WaitGroup
	defer greetings.Wait()
	met := 0
	for p, err := range h.net.Router.FindProviders(ctx, t.key) {
		if err != nil || met == holdersMax {
			return
		}
		met++
		if !h.mayLearnCIDs(p.ID, t) {
			greetings.Go(func() { h.greet(ctx, p, t) })
		}
	}
}

const (
	// partTime is how long Part gives peers to learn that the fetch is complete.
	partTime = time.Second
	// stayTime and stayTimeMax are how long a node stays for others: see Part.
	stayTime    = time.Minute
	stayTimeMax = 10 * time.Minute
)

// Part delays the exit of an online node until the other receivers of a root have all of it or are gone. It calls
// stays before it waits. It waits for as long as the node has run, up to stayTime. If the issuer has left it waits
// until they have made no progress for stayTimeMax, since this node may be their only source. Finally it pings its peers, so that its sources
// learn that everything has arrived.
func (h *Holders) Part(ctx context.Context, root cid.Cid, stays func()) {
	t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(root) })
	if t == nil || ctx.Err() != nil {
		return
	}
	if root == t.Root {
		root = t.content()
	}

	began, fair := time.Now(), min(time.Since(h.began), stayTime)
	moved, least := began, math.MaxInt // only a new low is progress, so that newcomers cannot keep this node for ever
	for told := false; ; told = true {
		lacking := h.leavesLacking(root)
		if lacking < least {
			moved, least = time.Now(), lacking
		}
		isRelieved := time.Since(began) > fair && h.connected(t.Peer.ID)
		if lacking == 0 || isRelieved || time.Since(moved) > stayTimeMax {
			break
		}
		if !told && stays != nil {
			stays()
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return
		}
	}

	ctx, cancel := context.WithTimeout(ctx, netpath.Of(h.net.Host, t.Peer.ID).Timeout(partTime))
	defer cancel()
	var pings sync.WaitGroup
	defer pings.Wait()
	peers := h.net.Host.Network().Peers()
	for _, p := range peers[:min(len(peers), holdersMax)] {
		pings.Go(func() { <-ping.Ping(ctx, h.net.Host, p) })
	}
}

// leavesLacking returns how many leaves of a root its connected receivers still need, all together.
func (h *Holders) leavesLacking(root cid.Cid) (lacking int) {
	for _, r := range h.net.Exchange.Receivers(root) {
		if h.connected(r.Peer) {
			lacking += r.Of - r.Leaves
		}
	}
	return lacking
}
