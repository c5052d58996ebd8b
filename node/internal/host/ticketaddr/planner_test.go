package ticketaddr_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/test"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

// home is a host behind a router, with its relays. It has no connections.
type home struct {
	host.Host
	mapTime time.Duration // of port mapping; 0: it is off
	mapErr  error
	viaErr  error

	mu     sync.Mutex
	addrs  []ma.Multiaddr
	mapped []ma.Multiaddr
	state  nat.State
}

type noNetwork struct{ network.Network }

func (noNetwork) Conns() []network.Conn                             { return nil }
func (noNetwork) InterfaceListenAddresses() ([]ma.Multiaddr, error) { return nil, nil }

type noPeers struct{ peerstore.Peerstore }

func (noPeers) GetProtocols(peer.ID) ([]protocol.ID, error) { return nil, nil }

func (*home) ID() peer.ID                                { return "home" }
func (*home) Network() network.Network                   { return noNetwork{} }
func (*home) Peerstore() peerstore.Peerstore             { return noPeers{} }
func (*home) Local() []ma.Multiaddr                      { return nil }
func (h *home) Via(context.Context, peer.AddrInfo) error { return h.viaErr }

func (h *home) State() nat.State {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.state
}

func (h *home) Mapped() ([]ma.Multiaddr, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mapped, h.mapTime > 0
}

func (h *home) MapPorts(context.Context) ([]ma.Multiaddr, error) {
	time.Sleep(h.mapTime)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mapErr == nil {
		h.mapped = []ma.Multiaddr{ma.StringCast("/ip4/9.9.9.9/tcp/4101")}
		h.addrs = append(h.addrs, h.mapped...)
	}
	return h.mapped, h.mapErr
}

// reserve makes a reservation known at once, and its address after a delay.
func (h *home) reserve(t *testing.T, delay time.Duration, limited bool) {
	relay := test.RandPeerIDFatal(t)
	h.state.Verdict, h.state.Relays = network.ReachabilityPrivate, append(h.state.Relays, relay)
	if limited {
		h.state.Limited = append(h.state.Limited, relay)
	}
	time.AfterFunc(delay, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.addrs = append(h.addrs, ma.StringCast("/ip4/1.1.1.2/tcp/4101/p2p/"+relay.String()+"/p2p-circuit"))
	})
}

func (h *home) planner(o ticketaddr.Options, online bool) *ticketaddr.Planner {
	h.addrs, h.state.Used = []ma.Multiaddr{ma.StringCast("/ip4/192.168.1.2/tcp/4101")}, true
	o.Host, o.Relays = h, h
	o.Addrs = func(bool) []ma.Multiaddr {
		h.mu.Lock()
		defer h.mu.Unlock()
		return slices.Clone(h.addrs)
	}
	o.DefaultIPs = func() []net.IP {
		if !online {
			return nil
		}
		return []net.IP{net.ParseIP("192.168.1.2")}
	}
	return ticketaddr.NewPlanner(o)
}

func joining(addr string) ticketaddr.Options {
	return ticketaddr.Options{Bootstrap: []peer.AddrInfo{{ID: "first", Addrs: []ma.Multiaddr{ma.StringCast(addr)}}}}
}

func TestAwait(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name              string
		o                 ticketaddr.Options
		internet, offline bool
		relays            []time.Duration // when their addresses come
		mapTime           time.Duration
		mapErr            error
		took              time.Duration
		works, missing    string
	}{
		{name: "alone", works: ticket.ThisNetwork},
		{name: "a silent peer nearby", o: joining("/ip4/192.168.1.3/tcp/1"), took: 4 * s, works: ticket.ThisNetwork},
		{name: "the address comes after the verdict", o: joining("/ip4/1.1.1.2/tcp/1"), relays: []time.Duration{6 * s}, took: 6 * s, works: ticket.Anywhere},
		{name: "built-in bootstrappers", o: ticketaddr.Options{Public: true}, relays: []time.Duration{7 * s, 8 * s}, took: 8 * s, works: ticket.MostHomes},
		{name: "no second relay", internet: true, relays: []time.Duration{s}, took: 3 * s, works: ticket.MostHomes},
		{name: "no relay", internet: true, took: 15 * s, works: ticket.ThisNetwork, missing: "in time"},
		{name: "no route out", internet: true, offline: true, works: ticket.ThisNetwork, missing: "no route"},
		{name: "mapped port", internet: true, mapTime: 2 * s, took: 2 * s, works: ticket.Anywhere},
		{name: "no gateway", mapTime: 5 * s, mapErr: nat.ErrNoGateway, took: 5 * s, works: ticket.ThisNetwork, missing: "NAT-PMP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &home{mapTime: c.mapTime, mapErr: c.mapErr}
				p := h.planner(c.o, !c.offline)
				for _, delay := range c.relays {
					h.reserve(t, delay, c.works == ticket.MostHomes)
				}
				start := time.Now()
				addrs := p.Await(t.Context(), c.internet)
				r := p.Judge(addrs, c.internet)
				if r.Works != c.works || !strings.Contains(r.Missing, c.missing) || (r.Missing == "") != (c.missing == "") || len(ticket.RelaysOf(addrs)) != len(c.relays) {
					t.Errorf("got %+v of %v", r, addrs)
				}
				if took := time.Since(start).Round(s); took != c.took {
					t.Errorf("took %s, want %s", took, c.took)
				}
				start = time.Now()
				if p.Await(t.Context(), c.internet); c.took >= 4*s && time.Since(start) > 0 {
					t.Errorf("the next ticket waits again, for %s", time.Since(start))
				}
			})
		})
	}
}

// The time that a router takes to fail counts against the wait for a relay.
func TestAddAndAwaitShareTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&home{mapTime: 5 * time.Second, mapErr: nat.ErrNoGateway}).planner(ticketaddr.Options{}, true)
		start := time.Now()
		if err := p.Add(t.Context(), nil, true); err != nil {
			t.Fatal(err)
		}
		if p.Await(t.Context(), true); time.Since(start) != 15*time.Second {
			t.Errorf("took %s", time.Since(start))
		}
	})
}

func TestRefusalNamesTheRemedy(t *testing.T) {
	h := &home{viaErr: nat.ErrRefused}
	err := h.planner(ticketaddr.Options{}, true).Add(t.Context(), []peer.AddrInfo{{ID: "relay"}}, false)
	if !errors.Is(err, nat.ErrRefused) || !strings.Contains(err.Error(), "p2pnode relay allow "+h.ID().String()) {
		t.Errorf("got %v", err)
	}
}

// An address that peers merely saw this host come from, and one of IPv6, are behind a router. A relay that the host
// no longer lists is not known to carry content.
func TestJudge(t *testing.T) {
	p := new(home).planner(ticketaddr.Options{Announce: []string{"/dns4/home.example.org/tcp/1", "/ip4/10.0.0.1/tcp/1", "/ip6/2600::2/tcp/1", "/dns6/six.example.org/tcp/1"}}, true)
	replaced := "/ip4/1.1.1.2/tcp/1/p2p/" + test.RandPeerIDFatal(t).String() + "/p2p-circuit"
	for addr, want := range map[string]string{
		replaced:                       ticket.ByLimitedRelay,
		"/dns4/home.example.org/tcp/1": ticket.ByPublicAddress,
		"/ip4/10.0.0.1/tcp/1":          ticket.ByPrivateAddress,
		"/ip4/9.9.9.9/tcp/1":           ticket.ByPrivateAddress,
		"/ip6/2600::2/tcp/1":           ticket.ByOpenIPv6,
		"/dns6/six.example.org/tcp/1":  ticket.ByOpenIPv6,
		"/ip6/2600::1/tcp/1":           ticket.ByIPv6,
		"/ip4/127.0.0.1/tcp/1":         ticket.ByLoopback,
	} {
		if got := p.Judge([]ma.Multiaddr{ma.StringCast(addr)}, false); got.By != want {
			t.Errorf("%s: got %+v, want %s", addr, got, want)
		}
	}
}

func TestOpenIPv6WaitsForARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const open = "/ip6/2600::2/tcp/1"
		h := new(home)
		p := h.planner(ticketaddr.Options{Announce: []string{open}}, true)
		h.addrs = append(h.addrs, ma.StringCast(open))
		h.reserve(t, 6*time.Second, false)
		if r := p.Judge(p.Await(t.Context(), true), true); r.By != ticket.ByRelay {
			t.Errorf("got %+v", r)
		}
		relay6 := ma.StringCast("/ip6/2600::3/tcp/1/p2p/" + h.state.Relays[0].String() + "/p2p-circuit")
		if r := p.Judge([]ma.Multiaddr{relay6}, false); r.Works != ticket.OverIPv6 {
			t.Errorf("a relay without IPv4: got %+v", r)
		}
	})
}

func TestPermanentMappingIsReported(t *testing.T) {
	h := &home{state: nat.State{Permanent: true}}
	if r := h.planner(ticketaddr.Options{}, true).Judge(nil, false); r.Missing != nat.NoLease {
		t.Errorf("got %+v", r)
	}
}
