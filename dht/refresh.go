package dht

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p-kad-dht/amino"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// refreshInterval is how often the routing table is refreshed: a lookup of the node's own ID, one in each
	// bucket, and a request to each peer in the table that has been silent.
	refreshInterval = 10 * time.Minute
	// refreshIntervalMax caps the interval, which grows while refreshes change nothing. That is safe because a new
	// peer connects to its neighbours by itself.
	refreshIntervalMax = time.Hour
	// refreshJitter is the share by which intervals differ, so that nodes that
	// were started together do not refresh together.
	refreshJitter = 0.2
	// soonDelay postpones a requested refresh until the newly met peer, which may know others, is in the routing
	// table. It also postpones the redial after the last connection was lost.
	soonDelay = 500 * time.Millisecond
	// bucketPause separates the lookups of a refresh. Each connects to up to twenty peers, so all at once would
	// connect to hundreds.
	bucketPause = 20 * time.Second
	// clientPause replaces bucketPause for a node that others cannot dial. A home router remembers each connection
	// for minutes, and its table is small.
	clientPause = 2 * time.Minute
	// silenceMax is how long a peer in the table may be silent before it is queried, as in kad-dht.
	silenceMax = 43 * time.Minute
)

// refresh keeps the routing table current. kad-dht's own schedule runs all lookups at every start, which opens hundreds
// of connections at once. But a node that knows its neighbours can find and be found, so the distant buckets may fill
// one by one. A node that was away for a minute has its table from the snapshot and needs no refresh.
func (d *DHT) refresh(ctx context.Context, c *core) {
	var table []peer.ID // as the last refresh left it
	interval := refreshInterval
	for failures := 0; ; {
		wait := jitter(interval)
		if failures > 0 {
			wait = retryDelay(failures, soonDelay, refreshInterval)
		}
		await(ctx, wait, d.refreshing)

		err := d.refreshTable(ctx, c)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			failures++
			d.log.Debug("refresh routing table", "error", err)
		default:
			failures = 0
			d.refreshed.Store(time.Now().Unix())

			// The interval grows while the table stays the same, and starts over when it has changed.
			interval = backoff.Delay(interval, refreshIntervalMax, 1)
			if now := slices.Sorted(slices.Values(c.RoutingTable().ListPeers())); !slices.Equal(now, table) {
				interval = refreshInterval
				table = now
				if len(now) < tableLow { // the peers that were asked may have been joining too
					d.refreshSoon()
				}
			}
		}
	}
}

// await returns after wait, or soonDelay after a signal on wanted, and reports whether a signal came.
func await(ctx context.Context, wait time.Duration, wanted <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(wait):
		return false
	case <-wanted:
	}
	backoff.Sleep(ctx, soonDelay)
	return true
}

// refreshTable meets the node's neighbours, refreshes each bucket, and drops the peers that are gone.
func (d *DHT) refreshTable(ctx context.Context, c *core) error {
	if err := d.refreshNeighbours(ctx, c); err != nil {
		return err
	}
	table, began := c.RoutingTable(), time.Now()
	for cpl := range table.GetTrackedCplsForRefresh() {
		if err := d.refreshBucket(ctx, c, uint(cpl)); err != nil {
			return fmt.Errorf("refresh bucket %d: %w", cpl, err)
		}
	}
	if d.census.stale() {
		d.sampleNetworkSize(Unhurried(ctx), c, rand.N[uint](randomBits+1))
	}
	if time.Since(began) >= bucketPause/2 || table.Size() < tableLow { // neighbours that joined with this node were unknown at first
		if err := d.refreshNeighbours(ctx, c); err != nil {
			return err
		}
	}
	if d.serves() {
		notify.Send(d.probing) // after an outage no server is named, so answers would cause no probe
	}
	d.retryAnchors(Unhurried(ctx), c)
	return d.askSilent(Unhurried(ctx), c)
}

// refreshBucket asks the anchors about a bucket. It then fills the bucket after a pause, if that has a free slot
// and no recent lookup has touched it.
func (d *DHT) refreshBucket(ctx context.Context, c *core, bucket uint) error {
	table := c.RoutingTable()
	key, err := table.GenRandPeerID(bucket)
	if err != nil {
		return err
	}
	if d.beyondNeighbours(bucket) {
		d.meetHidden(Unhurried(ctx), c, key)
	}

	if at := table.GetTrackedCplsForRefresh(); int(bucket) >= len(at) || time.Since(at[bucket]) < refreshInterval {
		return ctx.Err()
	}
	if freeSlots(c, bucket) > 0 {
		// A signal means that a small table has a new peer; the neighbours are then more urgent.
		for await(ctx, jitter(d.pause()), d.refreshing) {
			if err := d.refreshNeighbours(ctx, c); err != nil {
				return err
			}
		}
		near, err := d.walkTo(Unhurried(ctx), c, key)
		if err != nil {
			return err
		}
		if bucket <= randomBits {
			d.census.note(keyspace.Of([]byte(key)), peer.AddrInfosToIDs(near))
		}
		d.fill(Unhurried(ctx), c, bucket, near)
	}

	table.ResetCplRefreshedAtForID(kbucket.ConvertPeerID(key), time.Now())
	return ctx.Err()
}

// beyondNeighbours reports whether a bucket can hold servers of the address book that are not among the
// node's neighbours. For the other buckets, refreshNeighbours asks the anchors.
func (d *DHT) beyondNeighbours(bucket uint) bool {
	near := d.book.Nearest(keyspace.Of([]byte(d.host.ID())), replicas+1, addrbook.XOR)
	return len(near) > replicas && int(bucket) <= d.bucketOf(near[replicas].ID)
}

// askSilent queries the peers in the table that have been silent for silenceMax, and drops those that do not
// answer. kad-dht's own refresh would dial them all at once, and repeat the lookup of the neighbours.
func (d *DHT) askSilent(ctx context.Context, c *core) error {
	table := c.RoutingTable()
	table.MarkAllPeersIrreplaceable()
	var tasks errgroup.Group
	tasks.SetLimit(dialsRunning)
	for _, p := range table.GetPeerInfos() {
		if time.Since(p.LastSuccessfulOutboundQueryAt) <= silenceMax || ctx.Err() != nil {
			continue
		}
		tasks.Go(func() error {
			named, err := d.askNearest(ctx, c, peer.AddrInfo{ID: p.Id}, p.Id)
			if err == nil && len(named) == 0 && table.Size() >= amino.DefaultBucketSize {
				table.RemovePeer(p.Id)
			}
			return nil
		})
	}
	_ = tasks.Wait() // the tasks return nil
	return ctx.Err()
}

// pause is how long to wait before the lookup of another bucket.
func (d *DHT) pause() time.Duration {
	if d.serves() {
		return bucketPause
	}
	return clientPause
}

// refreshNeighbours connects to the peers that are nearest to the node. A bucket that can hold no other peers is
// marked as refreshed, and needs no lookup of its own.
func (d *DHT) refreshNeighbours(ctx context.Context, c *core) error {
	// A node that is still joining needs its neighbours at once. Any other can pace its dials.
	joined := c.RoutingTable().Size() >= tableLow
	if _, pending := d.journal.sizes(); pending > 0 && d.network.public() && d.fullAnswers.Load() {
		joined = true // that record's walk fills the table
	}
	if joined {
		ctx = Unhurried(ctx)
	}
	near, err := d.walkTo(ctx, c, d.host.ID())
	if err != nil {
		return fmt.Errorf("refresh neighbours: %w", err)
	}

	// No peer waits to add a client to its table. But outside the public network, these answers reveal Sybils.
	if d.network.public() && !d.serves() && len(near) >= replicas {
		ctx = Unhurried(ctx)
	}
	d.meet(ctx, c, near)

	// If near is smaller than a bucket, the walk has seen the whole network. Otherwise near is complete only for the
	// buckets that are nearer than that of its most distant peer.
	known := 0 // the first bucket all of whose peers are among near
	if len(near) >= amino.DefaultBucketSize {
		self := kbucket.ConvertPeerID(d.host.ID())
		known = len(self) * 8
		for _, p := range near {
			known = min(known, 1+kbucket.CommonPrefixLen(self, kbucket.ConvertPeerID(p.ID)))
		}
	}
	table := c.RoutingTable()
	for cpl := known; cpl < len(table.GetTrackedCplsForRefresh()); cpl++ {
		key, err := table.GenRandPeerID(uint(cpl))
		if err != nil {
			return fmt.Errorf("refresh bucket %d: %w", cpl, err)
		}
		table.ResetCplRefreshedAtForID(kbucket.ConvertPeerID(key), time.Now())
	}
	return nil
}

// watchPeers requests a refresh when a small routing table meets a new peer, and a rejoin when the last connection
// is lost. It also keeps the address book current.
func (d *DHT) watchPeers(ctx context.Context, c *core) {
	events, err := d.host.EventBus().Subscribe([]any{new(event.EvtPeerIdentificationCompleted), new(event.EvtPeerConnectednessChanged)})
	if err != nil {
		d.log.Error("watch for peers", "error", err) // only after the host has closed
		return
	}
	defer events.Close()

	for e := range notify.Each(ctx, events.Out()) {
		switch e := e.(type) {
		case event.EvtPeerIdentificationCompleted:
			d.updateServer(e.Peer)
			if c.RoutingTable().Size() < tableLow {
				d.refreshSoon()
			}
			// kad-dht lets a newcomer displace any peer until it has run two refreshes of its
			// own. The first refresh is time enough for bootstrap peers to give way.
			if d.refreshed.Load() != 0 {
				c.RoutingTable().MarkAllPeersIrreplaceable()
			}
		case event.EvtPeerConnectednessChanged:
			if e.Connectedness != network.Connected {
				d.updateServer(e.Peer)
			}
			if e.Connectedness != network.Connected && d.alone() {
				d.expectPeers()
				d.rejoin()
			}
		}
	}
}

// refreshSoon requests a refresh after soonDelay. If one is running, another follows it.
func (d *DHT) refreshSoon() {
	notify.Send(d.refreshing)
}

// refreshDue reports whether the last refresh, of this run or the one before, is too
// long ago.
func (d *DHT) refreshDue() bool {
	ago := time.Since(time.Unix(d.refreshed.Load(), 0))
	return ago < 0 || ago >= refreshInterval // the clock may have been set back
}

func jitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (1 - refreshJitter + 2*refreshJitter*rand.Float64()))
}
