package dht

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Sybil defence. An attacker can censor a key by creating identities closer to it than any honest
// peer, but cannot remove honest peers from the key space. So when the closest peers are far closer
// than the network's size predicts (the region is "crowded"), provider records go to up to
// regionMax peers of the region where the closest should lie, and searches ask as many. This needs no
// knowledge of which peers are Sybils, and also applies to the one key in a hundred that is crowded by
// chance.

const (
	// crowdedShare is the fraction of a region's radius within which the nearest peers must all lie for
	// the region to be crowded.
	crowdedShare = 0.5
	// regionMax is how many peers of a crowded region get a record.
	regionMax = 100
	// slowLookupTime is how long a lookup may run before its region is checked for a crowd or a cross-check begins. It
	// is also the timeout of a survey's lookups. Referrals to invented peers can make any lookup last for minutes.
	slowLookupTime = 5 * time.Second
)

// region is the part of the key space around a key in which its nearest peers should lie.
type region struct {
	key  keyspace.Key
	size int // of the network, in peers
}

// radius is the expected distance of the last of the nearest peers, as a share of the key space.
func (r region) radius() float64 { return replicas / float64(r.size) }

// bits is the length of the prefix of the smallest subtree that holds the region.
func (r region) bits() int { return max(0, bits.Len(uint(r.size/replicas))-1) }

// covers reports whether the region of k shares at least seven eighths with this one.
func (r region) covers(k keyspace.Key) bool { return keyspace.Distance(r.key, k) < r.radius()/8 }

// crowdedBy reports whether the nearest peers are nearer to the key than chance explains.
func (r region) crowdedBy(near []peer.ID) bool {
	return r.size > 0 && farthest(r.key, near) < crowdedShare*r.radius()
}

// crowdedRegion returns the region of a key, and whether its nearest peers crowd it. The census only raises the
// suspicion, and a fresh estimate from the other half of the key space confirms it.
func (d *DHT) crowdedRegion(ctx context.Context, c *core, key keyspace.Key, near []peer.ID) (region, bool) {
	r := region{key, d.networkSize(c)}
	isNew := len(d.census.list()) < censusMin
	if isNew {
		// A new node's table holds a part of the network. If it holds all, a crowd that passes this
		// test still leaves about five honest peers among the nearest.
		r.size = 2 * c.RoutingTable().Size()
	}
	if len(near) < replicas || ctx.Err() != nil || !r.crowdedBy(near) { // with fewer, the lookup saw the whole network
		return r, false
	}
	if isNew {
		r.size = d.sizeByNeighbours(ctx, c, key)
		if r.size > 0 && !r.crowdedBy(near) {
			return r, false
		}
	}
	// The network may have grown since the census, or the census may have counted this very crowd.
	r.size = d.sizeAwayFrom(ctx, c, key)
	return r, r.crowdedBy(near)
}

// widen returns the peers that should have the records of a hash: the nearest, or all of the region if
// they crowd it. Only then does it return that region.
func (d *DHT) widen(ctx context.Context, c *core, hash multihash.Multihash, near []peer.ID) (peers []peer.ID, _ *region) {
	r, crowded := d.crowdedRegion(ctx, c, keyspace.Of(hash), near)
	if !crowded {
		return near, nil
	}
	peers = slices.Clone(near)
	if !d.pacer.paces(ctx) { // a paced lookup outlasts its connections
		peers = slices.DeleteFunc(peers, func(p peer.ID) bool { return !connected(c, p) })
	}
	var mu sync.Mutex // guards peers
	d.survey(ctx, c, r, near, func(p peer.ID) {
		mu.Lock()
		defer mu.Unlock()
		peers = append(peers, p)
	})
	d.log.Debug("provide to the whole region of a possible Sybil cluster", "hash", hash.B58String(), "peers", len(peers))
	return peers, &r
}

// regionProviders streams the providers known to the peers of a crowded region. They are asked when the ordinary
// lookup has ended, or after slowLookupTime.
func (d *DHT) regionProviders(ctx context.Context, c *core, hash multihash.Multihash, heard *lookupProgress, ended <-chan struct{}) <-chan peer.AddrInfo {
	providers := make(chan peer.AddrInfo)
	found := func(p peer.AddrInfo) {
		select {
		case providers <- p:
		case <-ctx.Done():
		}
	}
	go func() {
		defer close(providers)
		slow := time.NewTimer(slowLookupTime)
		defer slow.Stop()
		select {
		case <-ended:
		case <-slow.C:
			if d.askRegion(ctx, c, hash, heard.list(), found) {
				return
			}
		case <-ctx.Done():
		}
		select {
		case <-ended:
			d.askRegion(ctx, c, hash, heard.list(), found)
		case <-ctx.Done():
		}
	}()
	return providers
}

// askRegion reports whether the region of a hash is crowded, and if so asks its peers for providers. It skips the
// peers in near, which the lookup has asked.
func (d *DHT) askRegion(ctx context.Context, c *core, hash multihash.Multihash, near []peer.ID, found func(peer.AddrInfo)) bool {
	r, crowded := d.crowdedRegion(ctx, c, keyspace.Of(hash), near)
	if !crowded {
		return false
	}
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return false // cannot happen without options
	}
	var tasks sync.WaitGroup
	d.survey(ctx, c, r, near, func(p peer.ID) {
		tasks.Go(func() {
			providers, _, _ := m.GetProviders(ctx, p, hash) // a peer that fails adds no providers
			for _, o := range providers {
				found(*o)
			}
		})
	})
	tasks.Wait()
	return true
}
