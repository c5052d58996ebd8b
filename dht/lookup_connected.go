package dht

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// A lookup begins with several requests to peers of the routing table, and dials them if necessary. But in a network of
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

// headStart passes on the providers that this node or one connected peer knows. It returns that peer's answer, so
// that the walk does not ask it again.
func (d *DHT) headStart(ctx context.Context, c *core, request *pb.Message, found func(peer.AddrInfo)) map[peer.ID]*pb.Message {
	answers := make(map[peer.ID]*pb.Message)
	known, _ := c.ProviderStore().GetProviders(ctx, request.Key) // after an error, the peers' records count alone
	known = slices.DeleteFunc(slices.Clone(known), func(p peer.AddrInfo) bool { return p.ID == d.host.ID() })
	if len(known) == 0 {
		holder, answer := d.askLikelyHolder(ctx, c, request)
		answers[holder] = answer
		for _, p := range pb.PBPeersToPeerInfos(answer.GetProviderPeers()) {
			known = append(known, *p)
		}
	}
	for _, p := range known {
		found(p)
	}
	if len(known) > 0 {
		backoff.Sleep(ctx, headStartSlack)
	}
	return answers
}

// askLikelyHolder sends a request to the quickest connected peer near its key. The answer is nil if none comes in time.
func (d *DHT) askLikelyHolder(ctx context.Context, c *core, request *pb.Message) (peer.ID, *pb.Message) {
	holder, rtt := d.likelyHolder(c, keyspace.Of(request.Key))
	if holder == "" {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(2*rtt+headStartSlack, headStartMax))
	defer cancel()
	answer, _ := c.MessageSender().SendRequest(ctx, holder, request) // after a timeout, the walk asks again
	return holder, answer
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
