package multipath

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// newLanes returns a service on loopback that has no loop, so the test makes its calls.
func newLanes(t *testing.T) *lanes {
	t.Helper()
	s := New(slog.New(slog.DiscardHandler))
	h, err := libp2p.New(libp2p.Transport(s.TCP()), libp2p.Transport(s.QUIC()), libp2p.DisableMetrics(),
		libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"))
	if err != nil {
		t.Fatal(err)
	}
	l := &lanes{Service: s, host: h}
	t.Cleanup(func() {
		l.tasks.Wait()
		h.Close()
	})
	return l
}

func connect(t *testing.T, from, to *lanes, k kind) network.Conn {
	t.Helper()
	addrs := ma.FilterAddrs(to.host.Addrs(), func(a ma.Multiaddr) bool { return kindOf(a) == k })
	if err := from.host.Connect(t.Context(), peer.AddrInfo{ID: to.host.ID(), Addrs: addrs}); err != nil {
		t.Fatal(err)
	}
	return from.host.Network().ConnsToPeer(to.host.ID())[0]
}

func TestLanesAreLimitedAndCloseWhenIdle(t *testing.T) {
	testbed.Long(t)
	var kinds sync.WaitGroup
	defer kinds.Wait()
	for _, k := range []kind{overTCP, overQUIC} {
		a, b := newLanes(t), newLanes(t)
		main := connect(t, a, b, k)
		opened := make(chan network.Conn, 255)
		a.host.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { opened <- c }})
		kinds.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			a.open(ctx, request{main, k, 255})
			a.tasks.Wait()
			if len(opened) != connsMax-1 || main.IsClosed() {
				t.Errorf("kind %d: %d lanes; the main connection is closed: %t", k, len(opened), main.IsClosed())
			}
			for range len(opened) {
				if lane := <-opened; !lane.IsClosed() || Inbound(lane) {
					t.Errorf("kind %d: a lane is still open, or counts as inbound", k)
				}
			}
		})
	}
}

func TestALaneGoesOnlyToTheDialledHost(t *testing.T) {
	a, b := newLanes(t), newLanes(t)
	main := connect(t, a, b, overQUIC)
	if addr := a.address(request{main, overTCP, 1}); !ma.Contains(b.host.Addrs(), addr) || kindOf(addr) != overTCP {
		t.Errorf("a TCP lane goes to %v", addr)
	}
	a.host.Peerstore().ClearAddrs(b.host.ID())
	a.host.Peerstore().AddAddr(b.host.ID(), ma.StringCast("/ip4/127.0.0.2/tcp/1"), time.Hour)
	if addr := a.address(request{main, overTCP, 1}); addr != nil && !ma.Contains(b.host.Addrs(), addr) {
		t.Errorf("a TCP lane goes to another host: %v", addr)
	}
	inbound := b.host.Network().ConnsToPeer(a.host.ID())[0]
	for _, addr := range []ma.Multiaddr{a.address(request{main, 0, 1}), a.address(request{main, 99, 1}), b.address(request{inbound, overQUIC, 1})} {
		if addr != nil {
			t.Errorf("an invalid request leads to %v", addr)
		}
	}
}

func TestANewPathBeginsWithOneWrite(t *testing.T) {
	sender := newLanes(t)
	main := connect(t, sender, newLanes(t), overTCP)
	sender.paths[main] = newPath(main, connstats.Stats{RTT: time.Second}, trial{}) // loopback is otherwise not watched

	var depths []int
	for range 2 {
		sender.Choose(main, 1<<20, func(depth int) { depths = append(depths, depth) }).Done()
	}
	if !slices.Equal(depths, []int{1}) {
		t.Errorf("two writes before the first plan have set the depths %v, want only 1", depths)
	}
}
