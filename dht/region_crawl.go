package dht

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// crawl explores a region, and calls report, possibly concurrently, for each reachable peer that is not in near.
func (d *DHT) crawl(ctx context.Context, c *core, r region, near []peer.ID, report func(peer.ID)) {
	cr := crawler{
		dht: d, core: c, region: r, report: report, reported: make(map[peer.ID]bool),
		deepest: min(bits.Len(uint(r.size))-2, int(kbucket.PeerIDPreimageMaxCpl)),
	}
	for _, p := range near {
		cr.reported[p] = true
	}
	cr.crawlSiblings(ctx, r.key, r.bits(), near)
	if len(cr.reported) == len(near) {
		cr.dialKnown(ctx, d.contacts.list())
	}
}

// crawler is the state of a crawl through a region, subtree by subtree.
type crawler struct {
	region
	core    *core
	dht     *DHT
	deepest int // a longer prefix leaves subtrees with less than one peer each
	report  func(peer.ID)

	mu       sync.Mutex // guards reported
	reported map[peer.ID]bool
}

// crawlSiblings explores the subtree of the keys that have shared leading bits in common with at. near, the peers
// nearest to at, covers the innermost part of it. Each sibling subtree outside that part gets a lookup of a random
// key, and is then explored in the same way.
func (cr *crawler) crawlSiblings(ctx context.Context, at keyspace.Key, shared int, near []peer.ID) {
	// edge is the prefix length that all of near share with at, up to cr.deepest. near covers the deeper subtrees.
	edge := cr.deepest
	for _, p := range near {
		edge = min(edge, keyspace.CommonPrefixLen(at, keyspace.Of([]byte(p))))
	}

	var tasks sync.WaitGroup
	for shared := shared; shared <= edge && len(near) >= replicas; shared++ { // with fewer, the lookup saw the whole network
		tasks.Go(func() {
			if cr.full() || ctx.Err() != nil {
				return
			}
			id, err := kbucket.GenRandPeerIDWithCPL(at[:], uint(shared))
			if err != nil {
				return // cannot happen: kbucket has a key for each prefix
			}
			near := cr.lookup(ctx, id)
			next := keyspace.Of([]byte(id))

			// Report only the peers that lie both in this sibling and within the crawl's radius.
			for _, p := range near {
				if k := keyspace.Of([]byte(p)); keyspace.CommonPrefixLen(next, k) > shared && keyspace.Distance(cr.key, k) <= cr.radius() {
					cr.found(ctx, p)
				}
			}
			cr.crawlSiblings(ctx, next, shared+1, near)
		})
		if cr.dht.pacer.paces(ctx) { // concurrent paced lookups would outlast the addresses that they learn
			tasks.Wait()
		}
	}
	tasks.Wait()
}

// lookup returns the nearest peers of a key that are found in time. It asks no peer in the midst of the
// crowd, as these name only each other.
func (cr *crawler) lookup(ctx context.Context, key peer.ID) []peer.ID {
	ctx, cancel := cr.dht.pacer.within(ctx, slowLookupTime)
	defer cancel()
	w := walk{dht: cr.dht, core: cr.core, request: findNode(key), width: replicas, avoid: func(k keyspace.Key) bool {
		return keyspace.CommonPrefixLen(cr.key, k) > cr.deepest
	}}
	w.run(ctx)
	near := peer.AddrInfosToIDs(w.nearest())
	cr.dht.pacer.rememberAddrs(ctx, near)
	return near
}

// dialKnown tries the peers of the region that this node remembers. Lookups find none of them if
// the crowd fills the bucket that leads there, as it can after a long absence.
func (cr *crawler) dialKnown(ctx context.Context, known []knownPeer) {
	ctx, cancel := cr.dht.pacer.within(ctx, slowLookupTime)
	defer cancel()
	known = slices.DeleteFunc(known, func(p knownPeer) bool {
		return cr.reported[p.ID] || keyspace.Distance(cr.key, keyspace.Of([]byte(p.ID))) > cr.radius()
	})
	var tasks sync.WaitGroup
	for _, p := range known[:min(len(known), regionMax)] {
		tasks.Go(func() {
			if cr.core.Host().Connect(ctx, p.AddrInfo) == nil {
				cr.found(ctx, p.ID)
			}
		})
	}
	tasks.Wait()
}

func (cr *crawler) full() bool {
	cr.mu.Lock()
	defer cr.mu.Unlock()
	return len(cr.reported) >= regionMax
}

// found reports a peer once, if it is reachable.
func (cr *crawler) found(ctx context.Context, p peer.ID) {
	// A paced lookup outlasts its connections.
	if cr.dht.pacer.dialInTurn(ctx, peer.AddrInfo{ID: p}) != nil || !connected(cr.core, p) {
		return
	}
	cr.mu.Lock()
	news := !cr.reported[p] && len(cr.reported) < regionMax
	cr.reported[p] = true
	cr.mu.Unlock()
	if news {
		cr.report(p)
	}
}

// connected reports whether a peer is connected. A lookup connects to the nearest peers, so for its results this
// means that they are alive.
func connected(c *core, p peer.ID) bool {
	return c.Host().Network().Connectedness(p) == network.Connected
}
