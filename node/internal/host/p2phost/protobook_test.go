package p2phost

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func openPeerstore(t *testing.T, option libp2p.Option) peerstore.Peerstore {
	var c libp2p.Config
	must.Succeed(t, option(&c))
	t.Cleanup(func() { must.Succeed(t, c.Peerstore.Close()) })
	return c.Peerstore
}

func TestProtoBookAgreesWithLibp2p(t *testing.T) {
	ours, stock := openPeerstore(t, smallPeerstore), openPeerstore(t, libp2p.DefaultPeerstore)
	changes := []func(peerstore.Peerstore, peer.ID, ...protocol.ID) error{
		peerstore.Peerstore.SetProtocols, peerstore.Peerstore.AddProtocols, peerstore.Peerstore.RemoveProtocols,
		func(s peerstore.Peerstore, p peer.ID, _ ...protocol.ID) error { s.RemovePeer(p); return nil },
	}
	rng := rand.New(rand.NewPCG(1, 0))
	for step := range 5000 {
		change := changes[rng.IntN(len(changes))]
		changed, asked := peer.ID(fmt.Sprint(rng.IntN(4))), peer.ID(fmt.Sprint(rng.IntN(4)))
		ids := make([]protocol.ID, []int{0, 1, 2, 3, protocolsMax, protocolsMax + 1}[rng.IntN(6)])
		for i := range ids {
			ids[i] = protocol.ID(fmt.Sprint("/", rng.IntN(5)))
		}

		outcome := func(s peerstore.Peerstore) string {
			refused := change(s, changed, ids...) != nil
			all, _ := s.GetProtocols(asked)
			defer clear(all) // a caller owns the result
			slices.Sort(all)
			some, _ := s.SupportsProtocols(asked, ids...)
			first, _ := s.FirstSupportedProtocol(asked, ids...)
			return fmt.Sprint(refused, all, some, first)
		}
		if got, want := outcome(ours), outcome(stock); got != want {
			t.Fatalf("step %d: got %s, want %s", step, got, want)
		}
	}
	if n := len(ours.(*protoBook).shared); n > sharedListsMax {
		t.Errorf("%d shared lists", n)
	}
}

func TestProtoBookSharesLists(t *testing.T) {
	b := openPeerstore(t, smallPeerstore).(*protoBook)
	must.Succeed(t, b.SetProtocols("ann", "/a", "/b"))
	must.Succeed(t, b.SetProtocols("bob", "/b", "/a"))
	if &b.get("ann")[0] != &b.get("bob")[0] {
		t.Error("peers with equal protocols have a list each")
	}
}
