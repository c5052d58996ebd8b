package dht

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// survey crawls a region, and calls report, possibly concurrently, for each reachable peer that is not in near.
func (d *DHT) survey(ctx context.Context, c *core, r region, near []peer.ID, report func(peer.ID)) {
	s := survey{
		dht: d, core: c, region: r, report: report, reported: make(map[peer.ID]bool),
		deepest: min(bits.Len(uint(r.size))-2, int(kbucket.PeerIDPreimageMaxCpl)),
	}
	for _, p := range near {
		s.reported[p] = true
	}
	s.crawlSiblings(ctx, r.key, r.bits(), near)
	if len(s.reported) == len(near) {
		s.dialKnown(ctx, d.contacts.list())
	}
}

// survey is the state of a crawl through a region, subtree by subtree.
type survey struct {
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
func (s *survey) crawlSiblings(ctx context.Context, at keyspace.Key, shared int, near []peer.ID) {
	// edge is the prefix length that all of near share with at, up to s.deepest. near covers the deeper subtrees.
	edge := s.deepest
	for _, p := range near {
		edge = min(edge, keyspace.CommonPrefixLen(at, keyspace.Of([]byte(p))))
	}

	var tasks sync.WaitGroup
	for shared := shared; shared <= edge && len(near) >= replicas; shared++ { // with fewer, the lookup saw the whole network
		tasks.Go(func() {
			if s.full() || ctx.Err() != nil {
				return
			}
			id, err := kbucket.GenRandPeerIDWithCPL(at[:], uint(shared))
			if err != nil {
				return // cannot happen: kbucket has a key for each prefix
			}
			near := s.lookup(ctx, id)
			next := keyspace.Of([]byte(id))

			// Report only the peers that lie both in this sibling and within the survey's radius.
			for _, p := range near {
				if k := keyspace.Of([]byte(p)); keyspace.CommonPrefixLen(next, k) > shared && keyspace.Distance(s.key, k) <= s.radius() {
					s.found(ctx, p)
				}
			}
			s.crawlSiblings(ctx, next, shared+1, near)
		})
		if s.dht.pacer.paces(ctx) { // concurrent paced lookups would outlast the addresses that they learn
			tasks.Wait()
		}
	}
	tasks.Wait()
}

// lookup returns the nearest peers of a key that are found in time. It asks no peer in the midst of the
// crowd, as these name only each other.
func (s *survey) lookup(ctx context.Context, key peer.ID) []peer.ID {
	ctx, cancel := s.dht.pacer.within(ctx, slowLookupTime)
	defer cancel()
	w := walk{dht: s.dht, core: s.core, request: findNode(key), width: replicas, avoid: func(k keyspace.Key) bool {
		return keyspace.CommonPrefixLen(s.key, k) > s.deepest
	}}
	w.run(ctx)
	near := peer.AddrInfosToIDs(w.nearest())
	s.dht.pacer.rememberAddrs(ctx, near)
	return near
}

// dialKnown tries the peers of the region that this node remembers. Lookups find none of them if
// the crowd fills the bucket that leads there, as it can after a long absence.
func (s *survey) dialKnown(ctx context.Context, known []knownPeer) {
	ctx, cancel := s.dht.pacer.within(ctx, slowLookupTime)
	defer cancel()
	known = slices.DeleteFunc(known, func(p knownPeer) bool {
		return s.reported[p.ID] || keyspace.Distance(s.key, keyspace.Of([]byte(p.ID))) > s.radius()
	})
	var tasks sync.WaitGroup
	for _, p := range known[:min(len(known), regionMax)] {
		tasks.Go(func() {
			if s.core.Host().Connect(ctx, p.AddrInfo) == nil {
				s.found(ctx, p.ID)
			}
		})
	}
	tasks.Wait()
}

func (s *survey) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.reported) >= regionMax
}

// found reports a peer once, if it is reachable.
func (s *survey) found(ctx context.Context, p peer.ID) {
	// A paced lookup outlasts its connections.
	if s.dht.pacer.dialInTurn(ctx, peer.AddrInfo{ID: p}) != nil || !connected(s.core, p) {
		return
	}
	s.mu.Lock()
	news := !s.reported[p] && len(s.reported) < regionMax
	s.reported[p] = true
	s.mu.Unlock()
	if news {
		s.report(p)
	}
}

// connected reports whether a peer is connected. A lookup connects to the nearest peers, so for its results this
// means that they are alive.
func connected(c *core, p peer.ID) bool {
	return c.Host().Network().Connectedness(p) == network.Connected
}
