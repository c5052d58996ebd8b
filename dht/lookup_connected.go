package dht

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// A lookup begins with several requests to peers of the routing table, and dials them if necessary. But in a network of
// up to a few thousand peers a node is often connected to a peer that holds the key's records, or holds them
// itself. That peer gets a head start, and a search that ends with its answer costs one request. A search that
// continues makes the whole lookup, so a false answer hides nothing.

const (
	// holderShare is the part of a key's region whose peers hold its records even if the estimate
	// of the network's size is a quarter too low.
	holderShare = 0.8
	// headStartMax is the longest round trip that earns a head start. A search loses that time if the peer has no record.
	headStartMax = 300 * time.Millisecond
	// headStartSlack allows for jitter, and gives a caller time to end a search that has found enough.
	headStartSlack = 20 * time.Millisecond
)

// An earlyRequest has gone to one peer before a walk began.
type earlyRequest struct {
	to     peer.ID
	done   chan struct{}
	answer *pb.Message // nil after a failure; set before done is closed
}

// headStart passes on the providers that this node or one connected peer knows. It waits for that peer only as long as
// its round trip warrants, and returns the request, which may still run until ctx ends; or nil.
func (d *DHT) headStart(ctx context.Context, c *core, request *pb.Message, found func(peer.AddrInfo)) *earlyRequest {
	passOn := func(known []peer.AddrInfo) {
		for _, p := range known {
			found(p)
		}
		if len(known) > 0 {
			backoff.Sleep(ctx, headStartSlack)
		}
	}

	known, _ := c.ProviderStore().GetProviders(ctx, request.Key) // after an error, the peers' records count alone
	known = slices.DeleteFunc(slices.Clone(known), func(p peer.AddrInfo) bool { return p.ID == d.host.ID() })
	if len(known) > 0 {
		passOn(known)
		return nil
	}

	holder, rtt := d.likelyHolder(c, keyspace.Of(request.Key))
	if holder == "" {
		return nil
	}
	early := &earlyRequest{to: holder, done: make(chan struct{})}
	go func() {
		defer close(early.done)
		early.answer, _ = c.MessageSender().SendRequest(ctx, holder, request) // after a failure, the walk asks again
	}()

	select {
	case <-early.done:
		passOn(providersIn(early.answer))
	case <-time.After(rtt + headStartSlack):
	}
	return early
}

// await returns the answer, or nil if the request fails or ctx ends.
func (e *earlyRequest) await(ctx context.Context) *pb.Message {
	select {
	case <-e.done:
		return e.answer
	case <-ctx.Done():
		return nil
	}
}

func providersIn(answer *pb.Message) (providers []peer.AddrInfo) {
	for _, p := range pb.PBPeersToPeerInfos(answer.GetProviderPeers()) {
		providers = append(providers, *p)
	}
	return providers
}

// holderRadius returns the distance from a key within which peers very likely hold its records. The density of peers
// is that around this node, which its table knows best.
func (d *DHT) holderRadius(c *core) float64 {
	self := keyspace.Of([]byte(d.host.ID()))
	size := max(1, sizeBy(self, c.RoutingTable().NearestPeers(self[:], replicas)))
	return holderShare * replicas / float64(size)
}

// likelyHolder returns the quickest connected server that is near enough to key to hold its records, or "".
func (d *DHT) likelyHolder(c *core, key keyspace.Key) (holder peer.ID, rtt time.Duration) {
	known := d.host.Peerstore()
	radius := d.holderRadius(c)
	rtt = headStartMax
	for _, p := range d.host.Network().Peers() {
		if keyspace.Distance(key, keyspace.Of([]byte(p))) > radius {
			continue
		}
		if d.fullAnswers.Load() && containsPeer(d.bootstrap, p) { // a new node takes the network for small
			continue
		}
		latency := cmp.Or(known.LatencyEWMA(p), headStartMax/2) // a peer that was never asked has no measurement
		if server, _ := known.FirstSupportedProtocol(p, d.network.protocol()); server != "" && latency < rtt && connected(c, p) && d.mayAsk(c, known.PeerInfo(p)) {
			holder, rtt = p, latency
		}
	}
	return holder, rtt
}
