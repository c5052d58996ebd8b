package dht

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// dialsRunning is how many dials run at once while joining.
	dialsRunning = 8
	dialTimeout  = 10 * time.Second
	// joinedPeers is how many answering peers of the snapshot are enough.
	joinedPeers = 8
	// redialPeersMax is how many saved peers a node without connections tries in each attempt.
	redialPeersMax = 16
	// tableLow is the routing table's size below which disconnected bootstrap peers are dialled.
	tableLow = 10

	// joinTimeMax is how long a lookup waits for a first peer when the node has just started, or has just lost all
	// of its connections.
	joinTimeMax = 8 * time.Second
	// rejoinTimeMax replaces joinTimeMax for a node that has been disconnected for longer, or that has a routing
	// table but no connection.
	rejoinTimeMax = 2 * time.Second
	// rejoinPause is how often a node without connections redials while a lookup waits.
	rejoinPause = 300 * time.Millisecond

	bootstrapRetryMin = time.Second
	bootstrapRetryMax = time.Minute
	// dropTime is how long a connection must last for its dial to count as a success.
	dropTime = 10 * time.Second
)

// join enters the network in two ways at once. It dials the peers of the last run, so that a restart depends on no
// particular peer, and it dials the bootstrap peers for as long as the routing table is nearly empty. kad-dht adds
// a connected peer of the same network to the table once libp2p has identified it.
func (d *DHT) join(ctx context.Context, c *core) {
	known := d.contacts.list()
	var tasks sync.WaitGroup
	tasks.Go(func() {
		infos := make([]peer.AddrInfo, len(known))
		for i, p := range known {
			infos[i] = p.AddrInfo
		}
		if n := d.dial(ctx, infos, joinedPeers); n > 0 && d.refreshDue() {
			d.refreshSoon()
		}
	})
	tasks.Go(func() { d.keepJoined(ctx, c) })
	tasks.Wait()
}

// expectPeers makes lookups wait up to joinTimeMax for a first peer.
func (d *DHT) expectPeers() { d.joinEnd.Store(time.Now().Add(joinTimeMax).UnixNano()) }

// alone reports whether the host has no connection at all.
func (d *DHT) alone() bool { return len(d.host.Network().Peers()) == 0 }

// rejoin asks keepJoined to redial soon.
func (d *DHT) rejoin() {
	notify.Send(d.rejoining)
}

// awaitJoin gives a node that has just started, or just lost all connections, time to find a first peer, so that a
// lookup does not return ErrNoPeers in a working network. A node that has been alone for longer skips its backoff
// and redials for the lookup.
func (d *DHT) awaitJoin(ctx context.Context, c *core) {
	end := d.joinEnd.Load()
	joined := func() bool { return !d.alone() && c.RoutingTable().Size() > 0 }
	if end == 0 || joined() {
		return
	}
	d.rejoin()
	wait := rejoinTimeMax
	if c.RoutingTable().Size() == 0 { // otherwise the lookup can dial the table's peers
		wait = max(wait, time.Until(time.Unix(0, end)))
	}
	began := time.Now()
	answering := func(p peer.AddrInfo) bool { return redial.Promising(d.host, p.ID) }
	ctx, cancel := redial.Overtime(ctx, wait, func() bool {
		return slices.ContainsFunc(d.bootstrap, answering) || time.Since(began) < netpath.Stretch(d.host, wait)
	})
	defer cancel()
	dialled := time.Now()
	// After a timeout the lookup itself reports ErrNoPeers.
	_ = poll(ctx, func() bool {
		if now := time.Now(); now.Sub(dialled) >= rejoinPause {
			dialled = now
			d.rejoin()
		}
		return joined()
	})
}

// keepJoined dials the bootstrap peers while the routing table is low, and the saved peers too while
// the node has no connection.
func (d *DHT) keepJoined(ctx context.Context, c *core) {
	known := false         // in the first round, join dials the saved peers
	var answered time.Time // when a dial last succeeded
	drops := 0             // such dials in a row whose connections did not last
	for attempt := 1; ctx.Err() == nil; attempt++ {
		d.readmit(ctx, c)
		if alone := d.alone(); !alone && c.RoutingTable().Size() >= tableLow {
			attempt = 1
		} else if n := d.dial(ctx, d.joinCandidates(alone && known), joinedPeers); n > 0 {
			attempt = 1
			answered = time.Now()
			d.refreshSoon()
		}
		known = true
		wait := retryDelay(attempt, bootstrapRetryMin, bootstrapRetryMax)
		if !d.alone() && c.RoutingTable().Size() > 0 {
			wait = bootstrapRetryMax // the node has joined, so there is no hurry
		}
		if await(ctx, wait, d.rejoining) {
			attempt = 0
		}

		// A peer that is full, or has banned this node, accepts a connection and then closes it.
		if time.Since(answered) >= dropTime {
			drops = 0
		} else if !d.reachesCandidate() {
			d.pauseAfterDrop(ctx, drops)
			drops++
			answered = time.Time{}
		}
	}
}

// reachesCandidate reports whether the node is connected to any of the peers through which it joins.
func (d *DHT) reachesCandidate() bool {
	return slices.ContainsFunc(d.joinCandidates(true), func(p peer.AddrInfo) bool { return d.pacer.connected(p.ID) })
}

// pauseAfterDrop backs off as after failed dials, except that a first drop may be chance. A lookup ends the pause.
func (d *DHT) pauseAfterDrop(ctx context.Context, earlierDrops int) {
	if earlierDrops == 0 {
		return
	}
	select {
	case <-d.rejoining: // from the drop itself; a waiting lookup asks again
	default:
	}
	await(ctx, retryDelay(earlierDrops, bootstrapRetryMin, bootstrapRetryMax), d.rejoining)
}

// readmit refills an empty table with servers that are still connected. A stalled link makes requests
// time out, and kad-dht would look at those peers again only after minutes.
func (d *DHT) readmit(ctx context.Context, c *core) {
	if c.RoutingTable().Size() > 0 {
		return
	}
	var servers []peer.AddrInfo
	known := d.contacts.list()
	for _, p := range d.host.Network().Peers() {
		if len(servers) < joinedPeers && (d.knowsAlive(p) || slices.ContainsFunc(known, func(k knownPeer) bool { return k.ID == p })) {
			servers = append(servers, peer.AddrInfo{ID: p})
		}
	}
	ctx, cancel := d.pacer.withTimeout(ctx, rejoinTimeMax) // dials of other peers wait
	defer cancel()
	d.askAll(ctx, c, servers, d.host.ID())
}

// joinCandidates returns the bootstrap peers in random order, which spreads the load over them. For a node that is
// alone it appends the peers that were last in the routing table.
func (d *DHT) joinCandidates(alone bool) []peer.AddrInfo {
	peers := shuffled(d.bootstrap)
	if !alone {
		return peers
	}
	known := d.contacts.list()
	for _, p := range known[:min(len(known), redialPeersMax)] {
		peers = append(peers, p.AddrInfo)
	}
	return peers
}

// dial connects to peers that are not connected, in their order, until enough
// have answered, and returns how many did.
func (d *DHT) dial(ctx context.Context, peers []peer.AddrInfo, enough int) int {
	var answered atomic.Int64
	var tasks errgroup.Group
	tasks.SetLimit(dialsRunning)
	for _, p := range peers {
		if p.ID == d.host.ID() || d.o.Refuse(p.ID) || d.host.Network().Connectedness(p.ID) == network.Connected {
			continue
		}
		if ctx.Err() != nil || int(answered.Load()) >= enough {
			break
		}

		tasks.Go(func() error {
			// The caller has its own backoff. libp2p's on top of it would keep the node disconnected for minutes
			// after an outage.
			redial.ClearBackoff(d.host, p.ID)
			ctx, cancel := redial.Within(ctx, d.host, p.ID, dialTimeout)
			defer cancel()
			if err := netpath.Err(ctx, d.host.Connect(ctx, p)); err != nil {
				d.log.Debug("join network", "peer", p.ID, "error", err)
				d.joinErr.Store(&err)
				return nil
			}
			d.joinErr.Store(nil)
			answered.Add(1)
			return nil
		})
	}

	_ = tasks.Wait() // the tasks return nil
	return int(answered.Load())
}
