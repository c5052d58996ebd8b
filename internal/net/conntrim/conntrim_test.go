package conntrim_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/test"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/conntrim"
)

// Few connections go on passing a router, and those in use are among them; neighbours do not pass it.
func TestSpareRouter(t *testing.T) {
	testSpareRouter(t, "/ip4/192.168.1.2/tcp/1", 70, 40)
}

func TestPublicHostHasNoRouterToSpare(t *testing.T) {
	testSpareRouter(t, "/ip4/8.8.5.1/tcp/1", 70, 70)
}

// testSpareRouter connects a host to many strangers and as many neighbours, in memory.
func testSpareRouter(t *testing.T, at string, many, kept int) {
	synctest.Test(t, func(t *testing.T) {
		mock := mocknet.New()
		defer mock.Close()
		add := func(addr string) host.Host {
			key, _, err := test.RandTestKeyPair(crypto.Ed25519, 256)
			if err != nil {
				t.Fatal(err)
			}
			h, err := mock.AddPeer(key, ma.StringCast(addr))
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		h := add(at)
		for i := range many {
			add(fmt.Sprintf("/ip4/8.8.4.%d/tcp/1", i+1))
			add(fmt.Sprintf("/ip4/192.168.1.%d/tcp/1", i+3))
		}
		if err := mock.LinkAll(); err != nil {
			t.Fatal(err)
		}
		for _, p := range mock.Peers() {
			if p != h.ID() {
				if _, err := mock.ConnectPeers(h.ID(), p); err != nil {
					t.Fatal(err)
				}
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go conntrim.Run(ctx, h, func() network.Reachability { return network.ReachabilityUnknown })
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(h.Network().Conns()); n != many+kept {
			t.Errorf("%d connections are left, want %d", n, many+kept)
		}
	})
}
