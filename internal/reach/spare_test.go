package reach_test

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/reach"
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
		network := mocknet.New()
		defer network.Close()
		add := func(addr string) host.Host {
			key, _, err := test.RandTestKeyPair(crypto.Ed25519, 256)
			if err != nil {
				t.Fatal(err)
			}
			h, err := network.AddPeer(key, ma.StringCast(addr))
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
		if err := network.LinkAll(); err != nil {
			t.Fatal(err)
		}
		for _, p := range network.Peers() {
			if p != h.ID() {
				if _, err := network.ConnectPeers(h.ID(), p); err != nil {
					t.Fatal(err)
				}
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go reach.NewRelays().SpareRouter(ctx, h)
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(h.Network().Conns()); n != many+kept {
			t.Errorf("%d connections are left, want %d", n, many+kept)
		}
	})
}

// Who has places with two relays searches for no more, until it loses one.
func TestNoSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := mocknet.New()
		defer network.Close()
		h, err := network.GenPeer()
		if err != nil {
			t.Fatal(err)
		}
		places, err := h.EventBus().Emitter(new(event.EvtAutoRelayAddrsUpdated), eventbus.Stateful)
		if err != nil {
			t.Fatal(err)
		}
		defer places.Close()
		has := func(relays int) {
			var e event.EvtAutoRelayAddrsUpdated
			for range relays {
				e.RelayAddrs = append(e.RelayAddrs, ma.StringCast("/ip4/8.8.8.8/tcp/1/p2p/"+test.RandPeerIDFatal(t).String()+"/p2p-circuit"))
			}
			if err := places.Emit(e); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		r, searches := reach.NewRelays(), 0
		r.Options() // it is used
		go r.Watch(ctx, h, false)
		has(2)
		r.Start(h, func(context.Context) iter.Seq2[peer.AddrInfo, error] {
			searches++
			return func(func(peer.AddrInfo, error) bool) {}
		})
		r.Find(ctx, 20)
		time.Sleep(time.Hour)
		if synctest.Wait(); searches > 0 {
			t.Errorf("%d searches with two relays", searches)
		}
		has(1)
		time.Sleep(time.Minute)
		if synctest.Wait(); searches != 1 {
			t.Errorf("%d searches in the first minute with one relay", searches)
		}
	})
}
