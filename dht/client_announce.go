package dht

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// visitInterval comes from the IPFS DHT specification: a server forgets a client's addresses 15 minutes after a
	// connection ends.
	visitInterval = 10 * time.Minute
	// visitGap is the minimum time between two rounds of visits when the node's addresses keep changing.
	visitGap = time.Minute
	// visitsWanted is how many of the nearest servers are visited. A lookup asks the three nearest at least, and
	// needs one that knows the addresses; all twenty would double the connections of an idle node.
	visitsWanted = 5
)

// stayFindable has a client visit the servers nearest to its own ID, regularly and after a change of its addresses.
// A client is in no routing table, so only these servers can answer a lookup of its ID.
func (d *DHT) stayFindable(ctx context.Context, c *core) {
	moved, err := d.host.EventBus().Subscribe(new(event.EvtLocalAddressesUpdated))
	if err != nil {
		d.log.Error("watch own addresses", "error", err) // only after the host has closed
		return
	}
	defer moved.Close()
	due := make(chan struct{}, 1)
	visiting := make(chan struct{})
	go func() { // a goroutine of its own, because unread events block the host
		defer close(visiting)
		d.visitWhenDue(ctx, c, due)
	}()
	defer func() { <-visiting }()
	for notify.Wait(ctx, moved.Out()) {
		notify.Send(due)
	}
}

func (d *DHT) visitWhenDue(ctx context.Context, c *core, moved <-chan struct{}) {
	for began := time.Now(); ctx.Err() == nil; {
		backoff.Sleep(ctx, time.Until(began.Add(visitGap)))
		await(ctx, time.Until(began.Add(jitter(visitInterval))), moved)
		began = time.Now()
		if !d.serves() {
			d.visitNeighbours(Unhurried(ctx), c)
			if d.isWary() { // those few may all be Sybils
				d.askAll(Unhurried(ctx), c, d.anchors(keyspace.Of([]byte(d.host.ID())), anchorsMax), d.host.ID())
			}
		}
	}
}

// visitNeighbours sends FIND_NODE for the node's own ID to the nearest servers, which learn its addresses by
// identify. Their answers name newcomers, and the successors of servers that are gone.
func (d *DHT) visitNeighbours(ctx context.Context, c *core) {
	self := kbucket.ConvertPeerID(d.host.ID())
	near := c.RoutingTable().NearestPeers(self, amino.DefaultBucketSize)
	named := make(map[peer.ID][]ma.Multiaddr)
	asked := map[peer.ID]bool{d.host.ID(): true}

	// Ask one server at a time, always the nearest that was not asked yet. Failed requests do not count as visits, so
	// the attempts are limited too.
	for visited := 0; visited < visitsWanted && len(asked) <= amino.DefaultBucketSize && ctx.Err() == nil; {
		near = slices.DeleteFunc(near, func(p peer.ID) bool { return asked[p] })
		if len(near) == 0 {
			return
		}
		p := kbucket.SortClosestPeers(near, self)[0]
		asked[p] = true

		d.host.Peerstore().AddAddrs(p, named[p], peerstore.TempAddrTTL)
		answer, err := c.MessageSender().SendRequest(ctx, p, findNode(d.host.ID()))
		if err != nil {
			continue // a refresh takes it out of the table
		}
		visited++
		c.RoutingTable().UpdateLastSuccessfulOutboundQueryAt(p, time.Now())

		for _, other := range pb.PBPeersToPeerInfos(answer.CloserPeers) {
			if named[other.ID] == nil && d.mayAsk(c, *other) {
				near = append(near, other.ID)
				named[other.ID] = other.Addrs
			}
		}
	}
}

// serves reports whether the node answers the DHT's requests at present.
func (d *DHT) serves() bool { return slices.Contains(d.host.Mux().Protocols(), d.network.protocol()) }
