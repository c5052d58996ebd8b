package dht_test

import (
	"slices"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestTableOutlivesRestart restarts a node that 200 newcomers connect to before anybody else
// does: whoever was in its table and lives keeps its place, and whoever is gone leaves it.
func TestTableOutlivesRestart(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(l.keys(60, keyspace.Key{}, 0), func(peer.ID) {})
		store := newStore()
		first := l.start(nil, dht.Options{Store: store, Bootstrap: []peer.AddrInfo{others[0].info()}})
		time.Sleep(5 * time.Minute)
		var alive, gone []*standIn
		for _, n := range others {
			if !first.Knows(n.ID()) {
				continue
			}
			if len(gone) < 5 {
				gone = append(gone, n)
			} else {
				alive = append(alive, n)
			}
		}
		if len(alive) < 20 {
			t.Fatalf("only %d peers in the table", len(alive))
		}
		size := first.Health().NetworkSize
		if size < 30 || size > 120 {
			t.Errorf("the network seems to have %d peers", size)
		}
		key, at := first.host.Peerstore().PrivKey(first.host.ID()), first.info()
		first.stop()
		for _, n := range gone {
			n.stop()
		}

		again := l.host(key)
		at.Addrs = again.Addrs()
		for _, key := range l.keys(200, keyspace.Key{}, 0) {
			h := l.standIn(key)
			self := pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}})
			answerAll(h, func(*pb.Message) *pb.Message { return &pb.Message{CloserPeers: self} })
			if err := h.Connect(t.Context(), at); err != nil { // before there is a DHT
				t.Fatal(err)
			}
		}
		n := l.run(again, dht.Options{Store: store})
		time.Sleep(time.Second)
		if n.Stats().TableSize <= len(alive)+len(gone) {
			t.Error("no newcomer is in the table: there was room")
		}
		if again := n.Health().NetworkSize; again != size {
			t.Errorf("after the restart the network seems to have %d peers, and had %d before", again, size)
		}
		time.Sleep(time.Hour)
		for _, o := range alive {
			if len(again.Peerstore().Addrs(o.ID())) == 0 {
				t.Errorf("%s has lost its addresses, and the next refresh would evict it", o.ID())
			}
		}
		if slices.ContainsFunc(gone, func(o *standIn) bool { return n.Knows(o.ID()) }) {
			// No lookup came their way. A refresh asks those who were silent for 43 minutes, and
			// refreshes of a quiet table are up to 72 minutes apart.
			time.Sleep(time.Hour)
		}
		for _, o := range alive {
			if !n.Knows(o.ID()) {
				t.Errorf("%s has lost its place", o.ID())
			}
		}
		for _, o := range gone {
			if n.Knows(o.ID()) {
				t.Errorf("%s is gone, and has its place", o.ID())
			}
		}
		if h := n.Health(); h.TableSize != n.Stats().TableSize || h.TableKept < len(alive) {
			t.Errorf("%+v, with %d peers of the last run", h, len(alive))
		}
	})
}

// TestQuietTableIsRecalled: peers count as seen until the node stops, however long its table has
// not changed. The pause is just short of the hour for which they are recalled.
func TestQuietTableIsRecalled(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		others, store := l.standIns(l.keys(10, keyspace.Key{}, 0), func(peer.ID) {}), newStore()
		first := l.start(nil, dht.Options{Store: store, Bootstrap: []peer.AddrInfo{others[0].info()}})
		time.Sleep(3 * time.Hour)
		key := first.host.Peerstore().PrivKey(first.host.ID())
		first.stop()
		time.Sleep(59 * time.Minute)
		n := l.run(l.host(key), dht.Options{Store: store})
		time.Sleep(time.Microsecond) // less than any dial
		if size := n.Stats().TableSize; size != len(others) {
			t.Errorf("%d of %d peers were recalled", size, len(others))
		}
	})
}
