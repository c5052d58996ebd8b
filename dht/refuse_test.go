package dht_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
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

// watchedPeerstore lets a test act in the middle of a snapshot, which reads the addresses of the table's peers.
type watchedPeerstore struct {
	peerstore.Peerstore
	peerstore.CertifiedAddrBook
	watched   peer.ID
	afterRead chan func() // holds what follows the next read of that peer
}

func (s watchedPeerstore) PeerInfo(p peer.ID) peer.AddrInfo {
	info := s.Peerstore.PeerInfo(p)
	if p != s.watched {
		return info
	}

	select {
	case f := <-s.afterRead:
		f()
	default:
	}
	return info
}

func TestDroppedPeerIsForgotten(t *testing.T) {
	nodes := swarm(t, 4, dht.Options{})
	p := nodes[3].host.ID()
	store, memory := newStore(), must.Get(pstoremem.NewPeerstore())
	peers := watchedPeerstore{memory, memory, p, make(chan func(), 1)}
	o := dht.Options{Store: store, Bootstrap: []peerInfo{nodes[0].info()}}.WithSnapshotInterval(10 * time.Millisecond)
	n := startWith(t, o, libp2p.Peerstore(peers))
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

	// The worst moment for a drop is when a snapshot has listed the table, and has yet to save it.
	dropped := make(chan struct{})
	peers.afterRead <- func() {
		nodes[3].stop()
		go func() {
			n.Drop(p)
			close(dropped)
		}()
		for n.Knows(p) {
			runtime.Gosched()
		}
	}
	testbed.Await(t, deadline, "the drop", func() bool { return notify.Closed(dropped) })
	if n.Knows(p) {
		t.Error("the dropped peer is in the table")
	}
	testbed.Await(t, deadline, "snapshot without it", func() bool { return saved() == 3 })
}
