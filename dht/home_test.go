package dht_test

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/reach"
)

// router counts the connections of a host, and remembers closed ones as Linux does those of UDP.
type router struct {
	mu             sync.Mutex
	opened, closed []time.Time
	most           int // at a time
	busiest        int // new ones in any 60 seconds
	idleFrom       time.Time
}

func countAfter(times []time.Time, at time.Time) int {
	i, _ := slices.BinarySearchFunc(times, at, time.Time.Compare)
	return len(times) - i
}

func (r *router) open(network.Network, network.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.opened = append(r.opened, now)
	r.most = max(r.most, len(r.opened)-len(r.closed)+countAfter(r.closed, now.Add(-2*time.Minute)))
	r.busiest = max(r.busiest, min(countAfter(r.opened, now.Add(-time.Minute)), countAfter(r.opened, r.idleFrom)))
}

func (r *router) close(network.Network, network.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = append(r.closed, time.Now())
}

// TestHomeSparesItsRouter has a node behind a router join 400 peers, provide a CID and then idle
// through refreshes and reprovides. No region is crowded: records for such a one are sent unpaced.
func TestHomeSparesItsRouter(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		var records sync.Map // the peers that got one
		others := l.standIns(400, func(p peer.ID) { records.Store(p, true) })
		h, relays := l.hostAt(netip.MustParseAddr("192.168.1.2"), nil), reach.NewRelays()
		r := &router{idleFrom: time.Now().Add(time.Minute)}
		h.Network().Notify(&network.NotifyBundle{ConnectedF: r.open, DisconnectedF: r.close})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go relays.SpareRouter(ctx, h)
		n := l.run(h, dht.Options{
			Bootstrap:         []peer.AddrInfo{others[0].info()},
			ReprovideInterval: time.Hour,
			BehindRouter:      func() bool { return relays.BehindRouter(h) },
		})
		c := cidOf(t, "at home")
		if err := n.Provide(ctx, c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n.Stats().Provided != 1 {
			t.Error("the first provide was slowed")
		}
		records.Clear()

		time.Sleep(time.Hour)
		known := slices.DeleteFunc(slices.Clone(others), func(o *standIn) bool { return !n.Knows(o.ID()) })
		gone := known[len(known)-1]
		gone.stop()
		time.Sleep(3 * time.Hour)
		for _, o := range known {
			if n.Knows(o.ID()) == (o == gone) {
				t.Errorf("%s: in the table and gone are both %t", o.ID(), o == gone)
			}
		}
		for _, p := range kbucket.SortClosestPeers(idsOf(others), kbucket.ConvertKey(string(c.Hash())))[:20] {
			if _, got := records.Load(p); !got && p != gone.ID() {
				t.Errorf("%s was not sent the record again", p)
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		t.Logf("%d at a time, %d new in the busiest minute, %d in all, %d in the table", r.most, r.busiest, len(r.opened), len(known))
		if r.most > 100 || r.busiest > 10 { // peers have one address here, and two in earnest
			t.Errorf("the router has seen too many connections: %+v, %+v", n.Stats(), n.Health())
		}
	})
}

// TestUserOvertakesPacedLookup: a lookup that somebody waits for does not queue behind paced dials.
func TestUserOvertakesPacedLookup(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(400, func(peer.ID) {})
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
