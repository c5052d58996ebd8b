package dht_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// TestPublicRestartRemembersTheTable has a network with the rules of the public one, which are
// about addresses: so its peers have public ones, and talk in memory. Nobody who was in the
// table has to be there for it to be there again.
func TestPublicRestartRemembersTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 10 * time.Millisecond }, Seed: 1})
		defer f.Close()
		bootstrap := []peer.AddrInfo{} // nobody: nil would be the public network's
		var others []*node
		for i := range 7 {
			n := startPublic(t, f, i, dht.Options{Bootstrap: bootstrap}, newKey(t))
			bootstrap = []peer.AddrInfo{{ID: n.host.ID(), Addrs: n.host.Addrs()}}
			others = append(others, n)
		}
		key, store := newKey(t), newStore()
		first := startPublic(t, f, 100, dht.Options{Store: store, Bootstrap: bootstrap}, key)
		time.Sleep(10 * time.Minute)
		size := first.Stats().TableSize
		if size < 5 {
			t.Errorf("%d peers in the table, before all", size)
		}
		first.stop()
		for _, n := range others {
			n.stop()
		}
		again := startPublic(t, f, 100, dht.Options{Store: store, Bootstrap: []peer.AddrInfo{}}, key)
		time.Sleep(100 * time.Millisecond)
		if got := again.Stats().TableSize; got != size {
			t.Errorf("%d of %d peers are in the table after a restart", got, size)
		}
		again.stop()
	})
}

// Each address that is dialled takes an entry in the router's table, answered or not.
func TestHomeDialsFewFormerAddressesOfAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Seed: 1})
		defer f.Close()
		home := startPublic(t, f, 1, dht.Options{Bootstrap: []peer.AddrInfo{}, BehindRouter: func() bool { return true }}, newKey(t))
		defer home.stop()
		time.Sleep(time.Second)

		ip6 := ma.StringCast("/ip6/2a00:1::1/tcp/4001")
		server := peer.AddrInfo{ID: test.RandPeerIDFatal(t), Addrs: []ma.Multiaddr{ip6}}
		for i := range 12 {
			host := fmt.Sprint("/ip4/40.0.0.", 1+i)
			server.Addrs = append(server.Addrs, ma.StringCast(host+"/tcp/4001"), ma.StringCast(host+"/udp/4001/quic-v1"))
		}

		// Further answers name the same addresses in other orders, and must add none.
		var taken []ma.Multiaddr
		for range 5 {
			rand.Shuffle(len(server.Addrs), reflect.Swapper(server.Addrs))
			named := home.NamedIn(&pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers([]peer.AddrInfo{server})})
			taken = ma.Unique(append(taken, named[0].Addrs...))
		}
		if len(taken) != 7 || !ma.Contains(taken, ip6) {
			t.Errorf("got %v, want IPv6 and both transports at three IPv4 addresses", taken)
		}
	})
}

func newKey(t *testing.T) crypto.PrivKey {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// startPublic runs a DHT by the public network's rules at an address of its own.
func startPublic(t *testing.T, f *fabric.Fabric, number int, o dht.Options, key crypto.PrivKey) *node {
	t.Helper()
	addr := netip.AddrFrom4([4]byte{20, byte(number), 0, 1})
	h := publicHost(t, f.NIC(addr, fabric.Line{}), addr, key)
	o.Network = dht.NetworkPublic
	d, err := dht.New(h, o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	return &node{DHT: d, host: h, stop: func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run: %v", err)
		}
		if err := h.Close(); err != nil {
			t.Errorf("close host: %v", err)
		}
	}}
}

func publicHost(t *testing.T, n *fabric.NIC, addr netip.Addr, key crypto.PrivKey) host.Host {
	t.Helper()
	h, err := libp2p.New(n.Transport(), libp2p.Identity(key), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ForceReachabilityPublic())
	if err != nil {
		t.Fatal(err)
	}
	return h
}
