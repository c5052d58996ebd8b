package dht

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// A lookup begins with ten requests to peers of the routing table, and dials them if necessary. But in a network of
// up to a few thousand peers a node is often connected to a peer that holds the key's records, or holds them
// itself. That peer gets a head start, and a search that ends with its answer costs one request. A search that
// continues makes the whole lookup, so a false answer hides nothing.

const (
	// headStartShare is the part of a key's region whose peers hold its records even if the estimate
	// of the network's size is a quarter too low.
	headStartShare = 0.8
	// headStartMax bounds the time that a search loses to a peer that does not answer.
	headStartMax = 300 * time.Millisecond
	// headStartSlack allows for jitter, and gives a caller time to end a search that has found enough.
	headStartSlack = 20 * time.Millisecond
)

// headStart yields the providers that this node or one connected peer knows, and reports whether the
// search is to go on. ctx is from askOnce, so that the peer's providers count once.
func (d *DHT) headStart(ctx context.Context, c *core, hash multihash.Multihash, yield func(peer.AddrInfo) bool) bool {
	known, _ := c.ProviderStore().GetProviders(ctx, hash) // on an error, the lookup reads them again
	known = slices.DeleteFunc(slices.Clone(known), func(p peer.AddrInfo) bool { return p.ID == d.host.ID() })
	if len(known) == 0 {
		known = d.askLikelyHolder(ctx, c, hash)
	}
	for _, p := range known {
		if !yield(p) {
			return false
		}
	}
	if len(known) > 0 {
		backoff.Sleep(ctx, headStartSlack)
	}
	return ctx.Err() == nil
}

// askLikelyHolder returns the providers that the quickest connected peer near a hash knows.
func (d *DHT) askLikelyHolder(ctx context.Context, c *core, hash multihash.Multihash) (providers []peer.AddrInfo) {
	holder, rtt := d.likelyHolder(c, keyspace.Of(hash))
	if holder == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(2*rtt+headStartSlack, headStartMax))
	defer cancel()
	answer, _ := c.MessageSender().SendRequest(ctx, holder, pb.NewMessage(pb.Message_GET_PROVIDERS, hash, 0)) // after a timeout, the lookup asks again
	for _, p := range pb.PBPeersToPeerInfos(answer.GetProviderPeers()) {
		providers = append(providers, *p)
	}
	return providers
}

// likelyHolder returns the quickest connected server that is near enough to key to hold its records,
// or "". The density of peers is that around this node, which its table knows best.
func (d *DHT) likelyHolder(c *core, key keyspace.Key) (holder peer.ID, rtt time.Duration) {
	self, known := keyspace.Of([]byte(d.host.ID())), d.host.Peerstore()
	size := max(1, sizeBy(self, c.RoutingTable().NearestPeers(self[:], replicas)))
	radius := headStartShare * replicas / float64(size)
	rtt = headStartMax
	for _, p := range d.host.Network().Peers() {
		if keyspace.Distance(key, keyspace.Of([]byte(p))) > radius {
			continue
		}
		latency := cmp.Or(known.LatencyEWMA(p), headStartMax/2) // a peer that was never asked has no measurement
		if server, _ := known.FirstSupportedProtocol(p, d.network.protocol()); server != "" && latency < rtt && connected(c, p) && d.mayAsk(c, known.PeerInfo(p)) {
			holder, rtt = p, latency
		}
	}
	return holder, rtt
}
