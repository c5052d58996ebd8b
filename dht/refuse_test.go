package dht_test

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestRefusedPeersStayOutside connects to a refused peer, of whom all others tell.
func TestRefusedPeersStayOutside(t *testing.T) {
	nodes := swarm(t, 3, dht.Options{})
	refused := nodes[2].host.ID()
	n := start(t, dht.Options{
		Bootstrap: []peerInfo{nodes[0].info()},
		Refuse:    func(p peer.ID) bool { return p == refused },
	})
	if err := n.host.Connect(t.Context(), nodes[2].info()); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "table", func() bool { return n.Stats().TableSize == 2 })
	n.find(t, cidOf(t, "nobody has it")) // asks everybody who is heard of
	if n.Knows(refused) {
		t.Error("the refused peer is in the table")
	}
}

func TestDroppedPeerIsForgotten(t *testing.T) {
	nodes := swarm(t, 4, dht.Options{})
	store := newStore()
	n := start(t, dht.Options{Store: store, SnapshotInterval: 10 * time.Millisecond, Bootstrap: []peerInfo{nodes[0].info()}})
	saved := func() int {
		b, err := store.Get(t.Context(), dsKey("/table/p2pnode"))
		if err != nil {
			return 0
		}
		peers, err := dht.DecodeSnapshot(b)
		if err != nil {
			t.Fatal(err)
		}
		return peers
	}
	testbed.Await(t, deadline, "snapshot", func() bool { return saved() == 4 })
	p := nodes[3].host.ID()
	nodes[3].stop()
	n.Drop(p)
	if n.Knows(p) {
		t.Error("the dropped peer is in the table")
	}
	testbed.Await(t, deadline, "snapshot without it", func() bool { return saved() == 3 })
}
