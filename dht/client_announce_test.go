package dht_test

import (
	"slices"
	"testing"
	"time"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// makeClient tells a host that it is behind NAT, so that its DHT only asks.
func makeClient(t *testing.T, h host.Host) {
	t.Helper()
	verdict, err := h.EventBus().Emitter(new(event.EvtLocalReachabilityChanged), eventbus.Stateful)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { verdict.Close() })
	if err := verdict.Emit(event.EvtLocalReachabilityChanged{Reachability: network.ReachabilityPrivate}); err != nil {
		t.Fatal(err)
	}
}

// The nearest servers hang up, and one after another goes. Still they never forget a client's addresses.
func TestClientStaysFindable(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		servers := l.standIns(l.keys(40, keyspace.Key{}, 0), func(peer.ID) {})
		h := l.host(nil)
		makeClient(t, h)
		near := kbucket.SortClosestPeers(idsOf(servers), kbucket.ConvertPeerID(h.ID()))
		slices.SortFunc(servers, func(a, b *standIn) int { return slices.Index(near, a.ID()) - slices.Index(near, b.ID()) })
		l.run(h, dht.Options{Bootstrap: []peer.AddrInfo{servers[len(servers)-1].info()}, BehindRouter: func() bool { return true }})
		for minute := 1; minute <= 180; minute++ {
			time.Sleep(time.Minute)
			if minute%25 == 0 {
				servers[0].stop()
				servers = servers[1:]
			}
			for i, s := range servers[:len(servers)-1] { // the last stays connected, as a relay does
				if i < 3 && len(s.Peerstore().Addrs(h.ID())) == 0 {
					t.Fatalf("minute %d: the server at position %d has no address", minute, i)
				}
				if err := s.Network().ClosePeer(h.ID()); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}
