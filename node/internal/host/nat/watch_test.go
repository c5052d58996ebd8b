package nat_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// uses fails the test unless a host's state and addresses name exactly these relays.
func (m *machine) uses(relays ...*machine) {
	m.in.t.Helper()
	var want, told []peer.ID
	for _, r := range relays {
		want = append(want, r.ID())
	}
	for _, a := range m.Addrs() {
		if p := maddr.RelayID(a); p != "" && !slices.Contains(told, p) {
			told = append(told, p)
		}
	}
	got := m.relays.State().Relays
	if !slices.Equal(got, want) || !slices.Equal(slices.Sorted(slices.Values(told)), slices.Sorted(slices.Values(want))) {
		m.in.t.Fatalf("relays are %v, in the addresses %v; want %v", got, told, want)
	}
}

// reaches dials a host through a relay, and reports whether that has worked.
func (m *machine) reaches(to, by *machine) bool {
	ctx, cancel := context.WithTimeout(network.WithAllowLimitedConn(m.in.t.Context(), "test"), time.Second)
	defer cancel()
	circuit := by.Addrs()[0].Encapsulate(ma.StringCast("/p2p/" + by.ID().String() + "/p2p-circuit"))
	return redial.Now(ctx, m.Host, peer.AddrInfo{ID: to.ID(), Addrs: []ma.Multiaddr{circuit}}) == nil
}

func TestRelayRestarts(t *testing.T) {
	for _, away := range []time.Duration{0, 20 * time.Second, 20 * time.Minute} {
		t.Run(away.String(), func(t *testing.T) {
			onInternet(t, func(t *testing.T, in *internet) {
				r := in.relay("20.0.0.1", nil)
				home := in.home("30.0.0.1", r)
				home.uses(r)
				r.crash()
				if time.Sleep(away); away > time.Minute {
					home.uses()
				}
				r = in.relay("20.0.0.1", r.key)
				friend := in.home("30.0.0.2")
				testbed.Await(t, 10*time.Second, "reachable again", func() bool { return friend.reaches(home, r) })
			})
		})
	}
}

// A NAT that reboots forgets its mappings, while both ends take their connection for open.
func TestNATReboots(t *testing.T) {
	for _, away := range []time.Duration{0, 12 * time.Second, time.Minute, 15 * time.Minute} {
		for _, ip := range []string{"30.0.0.1", "30.0.0.9"} {
			t.Run(fmt.Sprint(away, " ", ip), func(t *testing.T) {
				onInternet(t, func(t *testing.T, in *internet) {
					r := in.relay("20.0.0.1", nil)
					home := in.home("30.0.0.1", r)
					home.change(func() { home.cut = true })
					time.Sleep(away)
					home.reboot(ip)
					friend := in.home("30.0.0.2")
					testbed.Await(t, 10*time.Second, "reachable again", func() bool { return friend.reaches(home, r) })
					testbed.Await(t, 3*time.Second, "punched", func() bool { return friend.Network().Connectedness(home.ID()) == network.Connected })
				})
			})
		}
	}
}

// QUIC connections to the relay survive new addresses of both peers, and the first punch still works.
func TestPunchAfterNewAddress(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		r := in.relay("20.0.0.1", nil)
		home, friend := in.home("30.0.0.1", r), in.home("30.0.0.2", r)
		before := home.Network().ConnsToPeer(r.ID())[0]
		home.reboot("30.0.0.8")
		friend.reboot("30.0.0.9")
		time.Sleep(time.Minute)
		if !friend.reaches(home, r) || before.IsClosed() {
			t.Fatal("the connection to the relay has not survived")
		}
		testbed.Await(t, 2*time.Second, "punched", func() bool { return friend.Network().Connectedness(home.ID()) == network.Connected })
		if home.relays.PunchFailed(friend.ID()) || friend.relays.PunchFailed(home.ID()) {
			t.Error("a failure is reported")
		}
	})
}

// A peer that advertises an observed address does not delay the punch by a dial that cannot succeed.
func TestPunchDespiteObservedAddress(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		r := in.relay("20.0.0.1", nil)
		home, friend := in.home("30.0.0.1", r), in.home("30.0.0.2", r)
		for i := range 4 {
			ip := fmt.Sprint("21.0.0.", i+1)
			friend.meet(in.machine(ip, ip, nil))
		}
		testbed.Await(t, time.Minute, "observed", func() bool { return ma.Contains(friend.Addrs(), ma.StringCast("/ip4/30.0.0.2/udp/4101/quic-v1")) })
		friend.reaches(home, r)
		testbed.Await(t, 2*time.Second, "punched", func() bool { return friend.Network().Connectedness(home.ID()) == network.Connected })
	})
}

func TestFailedPunchIsKnownToBoth(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		r := in.relay("20.0.0.1", nil)
		home, friend := in.home("30.0.0.1", r), in.home("30.0.0.2")
		home.change(func() { home.onlyRelays = true })
		friend.change(func() { friend.onlyRelays = true })
		if !friend.reaches(home, r) {
			t.Fatal("no relayed connection")
		}
		testbed.Await(t, 7*time.Second, "reported", func() bool { return home.relays.PunchFailed(friend.ID()) && friend.relays.PunchFailed(home.ID()) })
		home.change(func() { home.onlyRelays = false })
		friend.change(func() { friend.onlyRelays = false })
		testbed.Await(t, 12*time.Second, "forgotten", func() bool { return !home.relays.PunchFailed(friend.ID()) && !friend.relays.PunchFailed(home.ID()) })
	})
}

// A relay that stays away is replaced. When it returns it is used again, since tickets name it.
func TestRelayIsReplaced(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		a, b, c := in.relay("20.0.0.1", nil), in.relay("20.0.0.2", nil), in.relay("20.0.0.3", nil)
		home := in.home("30.0.0.1", a, b, c)
		home.uses(a, b)
		a.crash()
		time.Sleep(time.Minute)
		home.uses(b, c)
		a = in.relay("20.0.0.1", a.key)
		time.Sleep(40 * time.Second)
		home.uses(a, b)
	})
}

func TestReservationIsRenewed(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		short := relay.DefaultResources()
		short.ReservationTTL = time.Minute
		r := in.relay("20.0.0.1", nil, relay.WithResources(short))
		home := in.home("30.0.0.1", r)
		time.Sleep(5 * time.Minute)
		if !in.home("30.0.0.2").reaches(home, r) {
			t.Error("the reservation has expired")
		}
	})
}

// Bootstrappers serve at once and give way to ordinary peers; all go with their source, but for a named relay.
func TestSourceAndPreference(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		boot, a, b := in.relay("20.0.0.1", nil), in.relay("20.0.0.2", nil), in.relay("20.0.0.3", nil)
		own := in.relay("20.0.0.4", nil, relay.WithInfiniteLimits())
		home := in.home("30.0.0.1")
		remove := home.relays.AddSource(nat.Source{Bootstrap: []peer.ID{boot.ID()}})
		home.meet(boot)
		home.uses(boot)
		if !home.relays.State().Provisional {
			t.Error("a bootstrapper is not provisional")
		}
		home.meet(a, b)
		home.uses(a, b)
		if !in.home("30.0.0.2").reaches(home, boot) {
			t.Error("an early ticket is dead")
		}
		if err := home.relays.Via(t.Context(), own.info()); err != nil {
			t.Fatal(err)
		}
		home.uses(own, a)
		if s := home.relays.State(); !slices.Equal(s.Limited, []peer.ID{a.ID()}) || s.Provisional {
			t.Errorf("state is %+v", s)
		}
		remove()
		time.Sleep(time.Minute)
		home.uses(own)
		for _, r := range []*machine{boot, a, b} {
			if home.Network().Connectedness(r.ID()) == network.Connected {
				t.Error("a relay of the removed source is connected")
			}
		}
	})
}

// door admits peers to a relay while it is open.
type door struct{ open atomic.Bool }

func (d *door) AllowReserve(peer.ID, ma.Multiaddr) bool          { return d.open.Load() }
func (d *door) AllowConnect(peer.ID, ma.Multiaddr, peer.ID) bool { return true }

func TestViaSaysWhyNot(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		var d door
		private, home := in.relay("20.0.0.1", nil, relay.WithACL(&d)), in.home("30.0.0.1")
		for want, r := range map[error]*machine{
			nat.ErrRefused: private,
			nat.ErrFull:    in.relay("20.0.0.2", nil, relay.WithResources(relay.Resources{})),
			nat.ErrNoRelay: in.machine("20.0.0.3", "20.0.0.3", nil),
		} {
			if err := home.relays.Via(t.Context(), r.info()); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		if err := nat.NewRelays().Via(t.Context(), private.info()); !errors.Is(err, nat.ErrOff) {
			t.Errorf("without NAT traversal: %v", err)
		}
		time.Sleep(time.Second)
		home.uses()
		if err := home.relays.State().Refused[private.ID()]; !errors.Is(err, nat.ErrRefused) {
			t.Errorf("the state gives the reason %v", err)
		}
		d.open.Store(true)
		time.Sleep(time.Minute)
		home.uses(private)
	})
}

func TestPublicHostKeepsOnlyNamedRelays(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		a, b, server := in.relay("20.0.0.1", nil), in.relay("20.0.0.2", nil), in.machine("21.0.0.1", "21.0.0.1", nil)
		server.meet(a, b)
		server.uses()
		if err := server.relays.Via(t.Context(), b.info()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		server.uses(b)
	})
}

// A host searches only while it lacks a relay, and rarely.
func TestSearch(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		a, b, c := in.relay("20.0.0.1", nil), in.relay("20.0.0.2", nil), in.relay("20.0.0.3", nil)
		home := in.home("30.0.0.1")
		var searches atomic.Int32
		home.relays.Start(nat.Source{Search: func(context.Context) iter.Seq2[peer.AddrInfo, error] {
			searches.Add(1)
			return func(yield func(peer.AddrInfo, error) bool) { yield(c.info(), nil) }
		}})
		after := func(d time.Duration, want int32) {
			t.Helper()
			if time.Sleep(d); searches.Load() != want {
				t.Fatalf("%d searches, want %d", searches.Load(), want)
			}
		}
		home.meet(a, b)
		after(time.Minute, 0)
		a.stop()
		after(5*time.Second, 1)
		home.uses(b, c)
		b.stop()
		after(10*time.Minute, 1)
	})
}

func TestOpenIPv6KeepsRelays(t *testing.T) {
	onInternet(t, func(t *testing.T, in *internet) {
		r := in.relay("20.0.0.1", nil)
		home := in.home("30.0.0.1", r)
		autoNAT, err := home.EventBus().Emitter(new(event.EvtHostReachableAddrsChanged))
		if err != nil {
			t.Fatal(err)
		}
		defer autoNAT.Close()
		confirm := func(addr string) {
			if err := autoNAT.Emit(event.EvtHostReachableAddrsChanged{Reachable: []ma.Multiaddr{ma.StringCast(addr)}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		confirm("/ip6/2600::1/tcp/1")
		home.uses(r)
		confirm("/ip4/30.0.0.1/tcp/1")
		home.uses()
	})
}

// A reservation of five minutes is taken and renewed in time, whatever the relay's clock says.
func TestReservationDespiteClockSkew(t *testing.T) {
	for _, skew := range []time.Duration{-26 * time.Hour, 2 * time.Hour} {
		onInternet(t, func(t *testing.T, in *internet) {
			const life = 5 * time.Minute
			var requests atomic.Int32
			r := in.relay("20.0.0.1", nil)
			r.SetStreamHandler(proto.ProtoIDv2Hop, func(s network.Stream) {
				defer s.Close()
				requests.Add(1)
				_ = pbio.NewDelimitedReader(s, 4096).ReadMsg(new(pb.HopMessage))
				_ = pbio.NewDelimitedWriter(s).WriteMsg(&pb.HopMessage{Type: pb.HopMessage_STATUS.Enum(), Status: pb.Status_OK.Enum(),
					Reservation: &pb.Reservation{Expire: new(uint64(time.Now().Add(life + skew).Unix()))}})
			})
			in.home("30.0.0.1", r).uses(r)
			if time.Sleep(life); requests.Load() < 2 || requests.Load() > 5 {
				t.Errorf("skew %s: %d requests", skew, requests.Load())
			}
		})
	}
}
