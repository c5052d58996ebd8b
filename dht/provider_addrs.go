package dht

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// A server keeps a provider record for two days, and the provider's addresses for minutes. So most providers are named
// without addresses, and nothing tells the live ones from those that have left. All are therefore looked up at once,
// each by a narrow walk.

const (
	// addrSearchesMax is how many providers of one CID are looked up, and addrSearchesEnough how many once another
	// provider is connected.
	addrSearchesMax    = 128
	addrSearchesEnough = 16
	// addrSearchesRunning limits these walks in the whole DHT, so that their dials stay within libp2p's limits.
	addrSearchesRunning = 64
	// addrSearchWidth is enough to find a client, which visits visitsWanted servers.
	addrSearchWidth = 2
	// addrSearchDelay is the head start of providers that have addresses: about one dial.
	addrSearchDelay = time.Second
)

// A providerFeed passes on each provider of one search once, with addresses if it can find any.
type providerFeed struct {
	dht      *DHT
	core     *core
	out      chan<- peer.AddrInfo
	searches sync.WaitGroup
	bare     []peer.ID // the providers that were first named without addresses
	named    map[peer.ID]bool

	mu   sync.Mutex // guards sent
	sent map[peer.ID]bool
}

func (d *DHT) newProviderFeed(c *core, out chan<- peer.AddrInfo) *providerFeed {
	return &providerFeed{dht: d, core: c, out: out, named: make(map[peer.ID]bool), sent: make(map[peer.ID]bool)}
}

// add takes a provider from an answer. A later answer may have newer addresses, which reach the caller's dials through
// the peerstore.
func (f *providerFeed) add(ctx context.Context, p peer.AddrInfo) {
	isNew := !f.named[p.ID]
	f.named[p.ID] = true
	f.dht.learnAddrs(f.core, p)
	if len(p.Addrs) == 0 {
		p = f.dht.host.Peerstore().PeerInfo(p.ID)
	}
	if len(p.Addrs) > 0 {
		f.send(ctx, p)
		return
	}
	if !isNew {
		return
	}
	f.bare = append(f.bare, p.ID)
	if nth := len(f.bare); nth <= addrSearchesMax {
		f.searches.Go(func() { f.search(ctx, p.ID, nth) })
	}
}

// search looks up the nth provider without addresses.
func (f *providerFeed) search(ctx context.Context, id peer.ID, nth int) {
	if len(f.sentSoFar()) > 0 {
		backoff.Sleep(ctx, addrSearchDelay)
	}

	slots := f.dht.addrSearches
	if f.dht.pacer.paces(ctx) { // it may take minutes, and must not hold up a user's search
		slots = f.dht.pacedAddrSearches
	}
	if slots.Acquire(ctx, 1) != nil {
		return
	}
	defer slots.Release(1)

	// The waits may have made the search unnecessary: the addresses have arrived, or another provider is connected.
	sent := f.sentSoFar()
	hasSource := slices.ContainsFunc(sent, func(p peer.ID) bool { return len(f.dht.host.Network().ConnsToPeer(p)) > 0 })
	if slices.Contains(sent, id) || (hasSource && nth > addrSearchesEnough) {
		return
	}

	searching, cancel := f.dht.pacer.withTimeout(ctx, searchTime)
	defer cancel()
	w := f.dht.newAddrSearch(f.core, id, func(addrs []ma.Multiaddr) {
		p := peer.AddrInfo{ID: id, Addrs: addrs}
		f.dht.learnAddrs(f.core, p)
		f.searches.Go(func() { f.send(ctx, p) })
	})
	if !f.dht.suspicion.active() { // otherwise the nearest few may all be Sybils
		w.width, w.anchorCount = addrSearchWidth, 0
		w.onSettled = cancel
	}
	w.run(searching)
}

func (f *providerFeed) sentSoFar() []peer.ID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.sent))
}

func (f *providerFeed) send(ctx context.Context, p peer.AddrInfo) {
	f.mu.Lock()
	repeated := f.sent[p.ID]
	f.sent[p.ID] = true
	f.mu.Unlock()
	if repeated {
		return
	}
	select {
	case f.out <- p:
	case <-ctx.Done():
	}
}

// finish waits for the searches, and passes on the providers for which no address was found.
func (f *providerFeed) finish(ctx context.Context) {
	f.searches.Wait()
	for _, p := range f.bare {
		f.send(ctx, peer.AddrInfo{ID: p})
	}
}
