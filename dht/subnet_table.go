package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
)

// A full bucket stays open to other subnets, or Sybils that came first would keep honest peers from
// ever hearing of each other. Its older half never gives way, or an attacker with many subnets could
// evict a whole office.

const (
	// seniors is how many peers of a bucket keep their slots whatever their subnet.
	seniors = replicas / 2
	// probesRunning is how many newcomers are asked at once whether they serve. Others are passed over.
	probesRunning = 8
)

// balance counts the servers that connect, and keeps the table from being filled by a few subnets.
// The public network has kad-dht's limits for each subnet instead, as all its other peers do.
func (d *DHT) balance(ctx context.Context, c *core) {
	if d.network.public() {
		return
	}
	events, err := d.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		d.log.Error("watch for servers", "error", err) // not while the host lives
		return
	}
	var tasks sync.WaitGroup
	var probes errgroup.Group
	probes.SetLimit(probesRunning)
	defer func() { _ = probes.Wait() }() // they return nil
	defer tasks.Wait()
	defer events.Close() // first: the host waits while events are not taken
	started := time.Now()
	start := sync.OnceFunc(func() { tasks.Go(func() { d.reprovideAcrossSubnets(ctx, c, started) }) })
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-events.Out():
			met := e.(event.EvtPeerIdentificationCompleted)
			if !slices.Contains(met.Protocols, d.network.protocol()) || !d.countServer(c, met.Peer) {
				continue
			}
			if d.givesWayTo(c, met.Peer) != "" {
				probes.TryGo(func() error { d.probe(ctx, c, met.Peer); return nil })
			}
			if d.subnets.concentrated() {
				start()
			}
		}
	}
}

// countServer counts a server in the subnet of its connections, and reports whether it has one.
func (d *DHT) countServer(c *core, p peer.ID) bool {
	conns := d.host.Network().ConnsToPeer(p)
	for _, conn := range conns {
		d.subnets.note(p, conn.RemoteMultiaddr(), func(o peer.ID) bool { return c.RoutingTable().Find(o) != "" })
	}
	return len(conns) > 0
}

// probe admits a peer if it answers.
func (d *DHT) probe(ctx context.Context, c *core, p peer.ID) {
	if _, err := c.MessageSender().SendRequest(ctx, p, pb.NewMessage(pb.Message_FIND_NODE, []byte(p), 0)); err == nil {
		d.admit(c, p)
	}
}

// admit puts a server that has answered into the table, if there is room or a peer gives way.
func (d *DHT) admit(c *core, p peer.ID) {
	if !d.mayEnter(c, p) {
		return
	}
	d.admitting.Lock()
	defer d.admitting.Unlock()
	if other := d.givesWayTo(c, p); other != "" {
		c.RoutingTable().RemovePeer(other)
	}
	const asked, replaceable = true, false
	_, _ = c.RoutingTable().TryAddPeer(p, asked, replaceable) // the bucket may be full
}

// givesWayTo returns the peer whose slot p may take, if any. That peer's subnet must have more than
// twice the servers of p's, so that peers of similar subnets never take turns.
func (d *DHT) givesWayTo(c *core, p peer.ID) peer.ID {
	if c.RoutingTable().Find(p) != "" {
		return ""
	}
	other, its := d.mostRedundant(c, d.bucketOf(p))
	if _, own, _ := d.subnets.of(p); its <= 2*own {
		return ""
	}
	return other
}

// mostRedundant returns the peer in the younger half of a full bucket whose subnet has the most
// servers, and their number. That is 0 if the bucket has room.
func (d *DHT) mostRedundant(c *core, bucket int) (p peer.ID, servers int) {
	if c.RoutingTable().NPeersForCpl(uint(bucket)) < replicas {
		return "", 0
	}
	peers := slices.DeleteFunc(byAge(c), func(o peer.ID) bool { return d.bucketOf(o) != bucket })
	for _, o := range peers[min(seniors, len(peers)):] {
		if _, n, _ := d.subnets.of(o); n >= servers {
			p, servers = o, n
		}
	}
	return p, servers
}

// byAge lists the peers of the table, the longest there first.
func byAge(c *core) []peer.ID {
	table := c.RoutingTable().GetPeerInfos()
	slices.Reverse(table) // for ties: a bucket lists its newest peer first
	slices.SortStableFunc(table, func(a, b kbucket.PeerInfo) int { return a.AddedAt.Compare(b.AddedAt) })
	ids := make([]peer.ID, len(table))
	for i, p := range table {
		ids[i] = p.Id
	}
	return ids
}
