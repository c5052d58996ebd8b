package lab_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/lab"
)

const sink = "/sink/1"

func serveSink(_ context.Context, p *lab.Peer) error {
	p.Host().SetStreamHandler(sink, func(s network.Stream) {
		io.Copy(io.Discard, s)
		s.Close()
	})
	return nil
}

// upload returns when the other peer has read size bytes.
func upload(ctx context.Context, from, to *lab.Peer, size int) error {
	from.Host().Peerstore().AddAddrs(to.Info().ID, to.Info().Addrs, time.Hour)
	s, err := from.Host().NewStream(network.WithAllowLimitedConn(ctx, "test"), to.Info().ID, sink)
	if err != nil {
		return err
	}
	defer s.Close()
	if _, err := s.Write(make([]byte, size)); err != nil {
		return err
	}
	s.CloseWrite()
	_, err = io.ReadAll(s)
	return err
}

func TestTrafficOutlastsItsPeer(t *testing.T) {
	for _, medium := range []string{"cubic", "mem", "quic"} {
		lab.Test(t, lab.Scenario{Peers: 2, Run: func(ctx context.Context, net *lab.Network) error {
			const size = 200_000
			a, b := net.Peers()[0], net.Peers()[1]
			must.Succeed(t, net.StartHosts(ctx, serveSink))
			for _, end := range []func() error{a.Stop, a.Crash, a.Wipe} {
				must.Succeed(t, upload(ctx, a, b, size), end(), a.Restart(ctx))
			}

			sent, got := a.Traffic(), b.Traffic()
			if got.Protocols[sink].In != 3*size || sent.Link.Out < 3*size || sent.Link.Out > 3*size*12/10 {
				t.Errorf("%s: sent %+v, and received %+v", medium, sent, got)
			}
			if all := net.Traffic(); all.Protocols[sink].Out != sent.Protocols[sink].Out+got.Protocols[sink].Out {
				t.Errorf("%s: the sum is %+v", medium, all)
			}
			return nil
		}}, "-seed", "1", "-net", medium)
	}
}

func TestLatency(t *testing.T) {
	const ms = time.Millisecond
	for _, medium := range []string{"cubic", "quic"} {
		lab.Test(t, lab.Scenario{Peers: 2, Run: func(ctx context.Context, net *lab.Network) error {
			a, b := net.Peers()[0], net.Peers()[1]
			want := func(rtt time.Duration) {
				t.Helper()
				if got, said := roundTrip(ctx, a, b), a.LatencyTo(b)+b.LatencyTo(a); got != rtt || said != rtt {
					t.Errorf("%s: a round trip takes %v, and is said to take %v, want %v", medium, got, said, rtt)
				}
			}
			must.Succeed(t, net.StartHosts(ctx, nil))
			b.SetRegion(7)
			want(140 * ms)
			a.SetLatencyTo(b, 200*ms)
			want(270 * ms)
			net.SetLatency(10 * ms)
			want(20 * ms)
			return nil
		}}, "-seed", "1", "-net", medium, "-set", "jitter=0s")
	}
}

func TestOwnParameterNames(t *testing.T) {
	params := []lab.Param{{Name: "rtt", Default: "9h"}, {Name: "conns", Default: "many"}, {Name: "client", Default: "mine"}}
	lab.Test(t, lab.Scenario{Peers: 2, Params: params, Run: func(ctx context.Context, net *lab.Network) error {
		if got := net.Peers()[0].LatencyTo(net.Peers()[1]); got != 7*time.Millisecond {
			t.Errorf("the latency is %v, want 7ms", got)
		}
		return net.StartHosts(ctx, nil)
	}}, "-seed", "1", "-set", "latency=7ms")
}

func TestBridgeInAPartition(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 4, Run: func(ctx context.Context, net *lab.Network) error {
		p := net.Peers()
		must.Succeed(t, net.StartHosts(ctx, nil))
		net.Partition(p[0:2], p[1:3])
		for pair, want := range map[[2]int]bool{{1, 0}: true, {1, 2}: true, {0, 2}: false, {1, 3}: false} {
			if got := roundTrip(ctx, p[pair[0]], p[pair[1]]) > 0; got != want {
				t.Errorf("peers %v reach each other: %v", pair, got)
			}
		}
		return nil
	}}, "-seed", "1")
}

// TestHostOptions: two hosts behind NAT talk through a third, until that restarts with a gater.
func TestHostOptions(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 3, Run: func(ctx context.Context, net *lab.Network) error {
		relay, a, b := net.Peers()[0], net.Peers()[1], net.Peers()[2]
		a.SetLink(lab.Link{NAT: true})
		b.SetLink(lab.Link{NAT: true})
		own := []libp2p.Option{libp2p.EnableRelayService(), libp2p.ForceReachabilityPublic()}
		options := func(p *lab.Peer) ([]libp2p.Option, error) {
			if p == relay {
				return own, nil
			}
			limits, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(rcmgr.DefaultLimits.Scale(0, 0)))
			return []libp2p.Option{libp2p.EnableRelay(), libp2p.ResourceManager(limits), libp2p.ConnectionManager(must.Get(connmgr.NewConnManager(1, 2)))}, err
		}
		must.Succeed(t, net.StartHostsWith(ctx, options, serveSink), net.Connect(ctx, 2))

		_, err := client.Reserve(ctx, b.Host(), relay.Info())
		a.Host().Peerstore().AddAddr(b.Info().ID, ma.StringCast(relay.Addr()+"/p2p-circuit"), time.Hour)
		must.Succeed(t, err, upload(ctx, a, b, 1000), relay.Stop())
		if err := net.Connect(ctx, 1); err == nil || !strings.Contains(err.Error(), "NAT") {
			t.Errorf("connecting only peers behind NAT: %v", err)
		}

		own = []libp2p.Option{libp2p.NoTransports}
		if relay.Restart(ctx) == nil {
			t.Error("an option has replaced the transport")
		}
		gater := must.Get(conngater.NewBasicConnectionGater(nil))
		own = []libp2p.Option{libp2p.ConnectionGater(gater)}
		must.Succeed(t, gater.BlockPeer(a.Info().ID), relay.Restart(ctx))
		if roundTrip(ctx, a, relay) != 0 || roundTrip(ctx, b, relay) == 0 {
			t.Error("want the gater to refuse only peer 1")
		}
		return nil
	}}, "-seed", "1")
}
