package dht_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/net/conntrim"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// router counts the connections of a host. As Linux does for UDP, it remembers a closed one for two
// minutes, and a redial takes over its entry.
type router struct {
	mu       sync.Mutex
	opened   []time.Time
	closed   map[peer.ID]time.Time
	most     int // at a time
	busiest  int // new ones in any 60 seconds
	idleFrom time.Time
}

func countAfter(times []time.Time, at time.Time) int {
	i, _ := slices.BinarySearchFunc(times, at, time.Time.Compare)
	return len(times) - i
}

func (r *router) open(n network.Network, _ network.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.opened = append(r.opened, now)
	maps.DeleteFunc(r.closed, func(p peer.ID, at time.Time) bool {
		return n.Connectedness(p) == network.Connected || now.Sub(at) > 2*time.Minute
	})
	r.most = max(r.most, len(n.Conns())+len(r.closed))
	r.busiest = max(r.busiest, min(countAfter(r.opened, now.Add(-time.Minute)), countAfter(r.opened, r.idleFrom)))
}

func (r *router) close(_ network.Network, c network.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed[c.RemotePeer()] = time.Now()
}

// idle begins the count anew, and returns the most connections at a time so far.
func (r *router) idle() (most int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	most, r.most, r.busiest, r.idleFrom = r.most, 0, 0, time.Now()
	return most
}

// check holds the counts against the goal. Peers have one address here, and two in earnest.
func (r *router) check(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	t.Logf("idle: %d at a time, %d new in the busiest minute", r.most, r.busiest)
	if r.most > 100 || r.busiest > 10 {
		t.Error("the router has seen too many connections")
	}
}

// settleTime is how long a router takes to forget that a node has joined.
const settleTime = 4 * time.Minute

// home starts a node behind a router.
func (l *lab) home(ctx context.Context, by *standIn) (*labNode, *router) {
	return l.homeWith(ctx, dht.Options{Bootstrap: []peer.AddrInfo{by.info()}}.WithReprovideInterval(3*time.Hour))
}

func (l *lab) homeWith(ctx context.Context, o dht.Options) (*labNode, *router) {
	h := l.hostAt(netip.AddrFrom4([4]byte{192, 168, byte(len(l.nodes)), 2}), nil)
	makeClient(l.t, h)
	r := &router{closed: make(map[peer.ID]time.Time)}
	h.Network().Notify(&network.NotifyBundle{ConnectedF: r.open, DisconnectedF: r.close})
	go conntrim.Run(ctx, h, func() network.Reachability { return network.ReachabilityUnknown })
	o.BehindRouter = func() bool { return conntrim.BehindNAT(h, network.ReachabilityUnknown) }
	return l.run(h, o), r
}

// TestStartSparesTheRouter has new homes join 1,000 peers and provide a CID, at once or a little
// later. It judges the median and the worst quarter: a few keys are crowded by chance.
func TestStartSparesTheRouter(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(l.keys(1000, keyspace.Key{}, 0), func(peer.ID) {})
		peaks := make([]int, 40)
		for i := range peaks {
			ctx, stop := context.WithCancel(t.Context())
			n, r := l.home(ctx, others[i])
			time.Sleep(time.Duration(i%2) * 5 * time.Second)
			if err := n.Provide(ctx, cidOf(t, fmt.Sprint(i))); err != nil {
				t.Error(err)
			}
			time.Sleep(settleTime)
			peaks[i] = r.idle()
			stop()
			n.stop()
		}
		slices.Sort(peaks)
		t.Logf("at a time: %v", peaks)
		if peaks[len(peaks)/2] > 82 || peaks[len(peaks)*3/4] > 100 {
			t.Error("the routers have seen too many connections")
		}
	})
}

// TestHomeSparesItsRouter has a node behind a router join 400 peers, provide a CID and then idle
// through refreshes and reprovides.
func TestHomeSparesItsRouter(t *testing.T) {
	testbed.Long(t)
	t.Run("even keys", func(t *testing.T) { idleAtHome(t, 0, 20) })
	t.Run("crowded region", func(t *testing.T) { idleAtHome(t, 25, 10) })
}

// idleAtHome puts a crowd next to the CID. So many of the nearest peers outside it must be sent the
// record again.
func idleAtHome(t *testing.T, crowd, keepers int) {
	cryptotest.SetGlobalRandom(t, 1)
	inLab(t, func(t *testing.T, l *lab) {
		var records sync.Map // the peers that got one
		c := cidOf(t, "at home")
		key := keyspace.Of(c.Hash())
		keys := l.evenKeys(400)
		if crowd > 0 {
			keys = append(l.keys(400, key, 0), l.keys(crowd, key, 10)...)
		}
		others := l.standIns(keys, func(p peer.ID) { records.Store(p, true) })[:400]
		n, r := l.home(t.Context(), others[0])
		if err := n.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n.Stats().Provided != 1 {
			t.Error("the first provide was slowed")
		}
		records.Clear()
		time.Sleep(settleTime)
		t.Logf("joining and providing: %d at a time", r.idle())

		time.Sleep(time.Hour)
		known := slices.DeleteFunc(slices.Clone(others), func(o *standIn) bool { return !n.Knows(o.ID()) })
		gone := known[len(known)-1]
		gone.stop()
		time.Sleep(6 * time.Hour)
		for _, o := range known {
			shared := keyspace.CommonPrefixLen(key, keyspace.Of([]byte(o.ID())))
			if n.Knows(o.ID()) == (o == gone) {
				t.Errorf("%s, %d bits from the CID: in the table and gone are both %t", o.ID(), shared, o == gone)
			}
		}
		reached := 0
		for _, p := range kbucket.SortClosestPeers(idsOf(others), key[:])[:20] {
			if _, got := records.Load(p); got || p == gone.ID() {
				reached++
			}
		}
		t.Logf("%d of the 20 nearest peers were sent the record again", reached)
		if reached < keepers {
			t.Errorf("want %d", keepers)
		}
		r.check(t)
	})
}

// TestLonelyTopicsSpareTheRouter has a home search for hours for the members of five topics.
func TestLonelyTopicsSpareTheRouter(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(l.keys(400, keyspace.Key{}, 0), func(peer.ID) {})
		ctx, stop := context.WithCancel(t.Context())
		n, r := l.home(ctx, others[0])
		g, err := gossip.New(n.host, gossip.Options{Finder: n.DHT, Pacer: n.DHT})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error)
		go func() { ended <- g.Run(ctx) }()
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			if _, err := g.Join(name, nil); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(settleTime)
		t.Logf("joining five topics: %d at a time", r.idle())
		before := n.Stats().Lookups
		time.Sleep(2 * time.Hour)
		if searches := n.Stats().Lookups - before; searches < 20 {
			t.Errorf("%d searches in two hours", searches)
		}
		r.check(t)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// TestUserOvertakesPacedLookup: a lookup that somebody waits for does not queue behind paced dials.
func TestUserOvertakesPacedLookup(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(l.keys(400, keyspace.Key{}, 0), func(peer.ID) {})
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{others[0].info()}, BehindRouter: func() bool { return true }})
		search := func(ctx context.Context, names ...string) time.Duration {
			began := time.Now()
			for _, name := range names {
				for _, err := range n.FindProviders(ctx, cidOf(t, name)) {
					t.Errorf("search for what nobody has: %v", err)
				}
			}
			return time.Since(began)
		}
		time.Sleep(time.Second)
		paced := make(chan time.Duration)
		go func() { paced <- search(dht.Unhurried(t.Context()), "a", "b", "c", "d") }()
		if user, other := search(t.Context(), "e", "f"), <-paced; user > 5*time.Second || other < 30*time.Second {
			t.Errorf("the user's searches took %v, the unhurried ones %v", user, other)
		}
	})
}

// TestPacedDialsRestAfterBurst: the first paced dial waits until the router has forgotten the
// burst. The next does not, though as many are still connected.
func TestPacedDialsRestAfterBurst(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		n := l.start(nil, dht.Options{BehindRouter: func() bool { return true }})
		dial := func(ctx context.Context) time.Duration {
			began := time.Now()
			if err := n.Connect(ctx, l.standIn(l.keys(1, keyspace.Key{}, 0)[0]).info()); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		for range 70 {
			dial(t.Context())
		}
		paced := dht.Unhurried(t.Context())
		if first, next := dial(paced), dial(paced); first < 2*time.Minute || first > 3*time.Minute || next > 10*time.Second {
			t.Errorf("paced dials took %v and %v", first, next)
		}
	})
}
