package relayservice_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node/internal/host/relayservice"
)

const (
	member   = "/test/member"
	download = "/test/download"
	size     = 1 << 20 // bytes of a download
)

func newHost(t *testing.T, isMember bool) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.EnableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	if isMember {
		h.SetStreamHandler(member, func(s network.Stream) { _ = s.Close() })
	}
	h.SetStreamHandler(download, func(s network.Stream) {
		_, _ = s.Write(make([]byte, size))
		s.Close()
	})
	return h
}

type relay struct {
	*relayservice.Service
	t    *testing.T
	host host.Host
}

func newRelay(t *testing.T, o relayservice.Options) relay {
	t.Helper()
	h := newHost(t, true)
	o.Member = member
	r := relay{relayservice.New(h, o), t, h}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	r.await("the service", func() bool { return slices.Contains(h.Mux().Protocols(), proto.ProtoIDv2Hop) })
	return r
}

// await polls, since the relay service counts a request after it has answered.
func (r relay) await(what string, so func() bool) {
	r.t.Helper()
	testbed.Await(r.t, time.Minute, what, so)
}

func (r relay) reserve(h host.Host) pb.Status {
	r.t.Helper()
	_, err := client.Reserve(r.t.Context(), h, peer.AddrInfo{ID: r.host.ID(), Addrs: r.host.Addrs()})
	var refusal client.ReservationError
	if errors.As(err, &refusal) {
		return refusal.Status
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return pb.Status_OK
}

func (r relay) wantReserve(who string, h host.Host, want pb.Status) {
	r.t.Helper()
	if got := r.reserve(h); got != want {
		r.t.Fatalf("reservation of %s: got %s, want %s", who, got, want)
	}
}

func (r relay) dial(from, to host.Host) error {
	circuit := r.host.Addrs()[0].Encapsulate(ma.StringCast("/p2p/" + r.host.ID().String() + "/p2p-circuit"))
	return from.Connect(r.t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: []ma.Multiaddr{circuit}})
}

// fetch downloads through the relay, and returns how long that took.
func (r relay) fetch(from, to host.Host) time.Duration {
	r.t.Helper()
	if err := r.dial(from, to); err != nil {
		r.t.Fatal(err)
	}
	began := time.Now()
	s, err := from.NewStream(r.t.Context(), to.ID(), download)
	if err != nil {
		r.t.Fatal(err)
	}
	if got, err := io.Copy(io.Discard, s); err != nil || got != size {
		r.t.Fatalf("read %d bytes of %d: %v", got, size, err)
	}
	return time.Since(began)
}

func TestWithoutListServesMembers(t *testing.T) {
	var charged atomic.Int64
	r := newRelay(t, relayservice.Options{Charge: func(n int, _ <-chan struct{}) { charged.Add(int64(n)) }})
	home, friend, stranger := newHost(t, true), newHost(t, true), newHost(t, false)
	r.wantReserve("a stranger", stranger, pb.Status_PERMISSION_DENIED)
	r.wantReserve("a member", home, pb.Status_OK)
	r.wantReserve("a renewing member", home, pb.Status_OK)
	if info := r.host.ConnManager().GetTagInfo(home.ID()); info.Value < 1000 {
		t.Errorf("a peer with a reservation is worth %d to the relay", info.Value)
	}
	if r.dial(stranger, home) == nil {
		t.Error("a stranger was let through")
	}
	if r.dial(home, friend) == nil {
		t.Error("a peer without a reservation was reached")
	}
	r.fetch(friend, home)
	want := relayservice.Stats{Reservations: 1, Circuits: 1, CircuitsOpened: 1, ReservationsDenied: 1, CircuitsDenied: 1, CircuitsNoTarget: 1}
	r.await("the counters", func() bool {
		got := r.Stats()
		want.Bytes = got.Bytes
		return got == want && got.Bytes >= size
	})
	if want.Bytes >= 2*size || charged.Load() < size || charged.Load() >= 2*size {
		t.Errorf("of %d bytes, %d were counted and %d charged", size, want.Bytes, charged.Load())
	}
	home.Close()
	r.await("the gauges to fall", func() bool { s := r.Stats(); return s.Reservations == 0 && s.Circuits == 0 })
}

func TestMembersAreServedWithoutIdentify(t *testing.T) {
	r := newRelay(t, relayservice.Options{})
	home, friend, stranger := newHost(t, true), newHost(t, true), newHost(t, false)
	for _, h := range []host.Host{home, friend, stranger} {
		h.RemoveStreamHandler(identify.ID)
	}

	r.wantReserve("a stranger", stranger, pb.Status_PERMISSION_DENIED)
	r.wantReserve("a member", home, pb.Status_OK)
	r.fetch(friend, home)
}

func TestAllowList(t *testing.T) {
	ann, bob, guest := newHost(t, false), newHost(t, true), newHost(t, false)
	r := newRelay(t, relayservice.Options{Policy: relayservice.Policy{Allow: []peer.ID{ann.ID()}}})
	r.wantReserve("a listed peer of another network", ann, pb.Status_OK)
	r.wantReserve("an unlisted member", bob, pb.Status_PERMISSION_DENIED)
	r.fetch(guest, ann)
	circuit := guest.Network().ConnsToPeer(ann.ID())[0]

	r.SetPolicy(relayservice.Policy{Allow: []peer.ID{ann.ID(), bob.ID()}})
	r.wantReserve("an added peer", bob, pb.Status_OK)
	r.fetch(guest, bob)

	r.SetPolicy(relayservice.Policy{Allow: []peer.ID{ann.ID()}})
	r.await("the removed peer to go", func() bool {
		return r.Stats().Reservations == 1 && guest.Network().Connectedness(bob.ID()) == network.NotConnected
	})
	r.await("the removed peer to notice", func() bool { return bob.Network().Connectedness(r.host.ID()) == network.NotConnected })
	r.wantReserve("a removed peer", bob, pb.Status_PERMISSION_DENIED)
	if r.fetch(guest, ann); circuit.IsClosed() {
		t.Error("changes to the list ended another peer's circuit")
	}

	r.SetPolicy(relayservice.Policy{Allow: []peer.ID{}})
	r.await("all to go", func() bool { return r.Stats().Reservations == 0 })
	r.wantReserve("a member under an empty list", bob, pb.Status_PERMISSION_DENIED)
}

// A new rate holds for a circuit that is already open.
func TestRates(t *testing.T) {
	const rate, unlimited = 4 << 20, -1 // bytes per second
	for name, p := range map[string]relayservice.Policy{"in all": {Rate: rate, PeerRate: unlimited}, "per peer": {Rate: unlimited, PeerRate: rate}} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t, relayservice.Options{Policy: relayservice.Policy{Rate: unlimited, PeerRate: unlimited}})
			home, friend := newHost(t, true), newHost(t, true)
			r.wantReserve("a member", home, pb.Status_OK)
			r.fetch(friend, home)
			r.SetPolicy(p)
			if took := r.fetch(friend, home); took < size*time.Second/rate/2 {
				t.Errorf("%d bytes took %s, faster than the rate", size, took)
			}
		})
	}
}

func TestIdleCircuitMakesRoom(t *testing.T) {
	r := newRelay(t, relayservice.Options{Policy: relayservice.Policy{Rate: -1, PeerRate: -1}})
	home, idle, busy, late := newHost(t, true), newHost(t, true), newHost(t, true), newHost(t, true)
	r.wantReserve("a member", home, pb.Status_OK)
	r.Occupy(home.ID(), relayservice.CircuitsPerPeer-2)
	r.fetch(busy, home)
	r.fetch(idle, home)
	r.Age(-time.Hour) // however slow this test is
	if err := r.dial(newHost(t, true), home); err == nil || !strings.Contains(err.Error(), "RESOURCE_LIMIT_EXCEEDED") || r.Stats().CircuitsFull != 1 {
		t.Fatalf("while all circuits are busy: %v; %+v", err, r.Stats())
	}
	r.Age(2 * time.Hour)
	r.fetch(busy, home)
	kept := busy.Network().ConnsToPeer(home.ID())[0]
	r.fetch(late, home)
	r.await("the idle peer to go", func() bool { return idle.Network().Connectedness(home.ID()) == network.NotConnected })
	r.Age(-time.Hour)
	late.Close()
	r.await("a closed circuit to go", func() bool { return r.Stats().Circuits == 1 })
	if r.fetch(idle, home); kept.IsClosed() {
		t.Error("a busy circuit was closed")
	}
}
