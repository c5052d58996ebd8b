package dht

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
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
	// slowLookupTime is how long a lookup may run before its region is checked for a crowd. It
	// is also the timeout of a crawl's lookups.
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
	d.crawl(ctx, c, r, near, func(p peer.ID) {
		mu.Lock()
		defer mu.Unlock()
		peers = append(peers, p)
	})
	d.log.Debug("provide to the whole region of a possible Sybil cluster", "hash", hash.B58String(), "peers", len(peers))
	return peers, &r
}

// askRegionInTime calls askRegion when a walk has ended, and before that if it takes slowLookupTime.
func (d *DHT) askRegionInTime(ctx context.Context, c *core, request *pb.Message, heard *lookupProgress, ended <-chan struct{}, answers chan<- *pb.Message) {
	select {
	case <-ended:
	case <-time.After(slowLookupTime):
		if d.askRegion(ctx, c, request, heard.list(), answers) {
			return
		}
	}
	<-ended
	d.askRegion(ctx, c, request, heard.list(), answers)
}

// askRegion reports whether the region of a request's key is crowded, and if so sends the request to its peers. It skips
// the peers in near, which the walk has asked.
func (d *DHT) askRegion(ctx context.Context, c *core, request *pb.Message, near []peer.ID, answers chan<- *pb.Message) bool {
	r, crowded := d.crowdedRegion(ctx, c, keyspace.Of(request.Key), near)
	if !crowded {
		return false
	}
	var tasks sync.WaitGroup
	d.crawl(ctx, c, r, near, func(p peer.ID) {
		tasks.Go(func() {
			if answer, err := c.MessageSender().SendRequest(ctx, p, request); err == nil {
				answers <- answer
			}
		})
	})
	tasks.Wait()
	return true
}

// lookupProgress holds the nearest peers that a running walk has heard of so far.
type lookupProgress struct {
	key keyspace.Key

	mu    sync.Mutex // guards peers
	peers []peer.ID
}

func (h *lookupProgress) add(answer *pb.Message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := len(h.peers)
	for _, p := range answer.CloserPeers {
		if !slices.Contains(h.peers, peer.ID(p.Id)) {
			h.peers = append(h.peers, peer.ID(p.Id))
		}
	}
	if len(h.peers) > before {
		h.peers = kbucket.SortClosestPeers(h.peers, h.key[:])[:min(len(h.peers), replicas)]
	}
}

func (h *lookupProgress) list() []peer.ID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.peers)
}
