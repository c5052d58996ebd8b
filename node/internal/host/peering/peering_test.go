package peering_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/peering"
)

// refused is the cause of a refusal in the fabric, whose errors are not those of a system.
const refused = dialerr.Unknown

// world has hosts 20 ms apart, in virtual time. Host n has the address 20.1.n.1.
type world struct {
	*testing.T
	fabric  *fabric.Fabric
	found   atomic.Pointer[peer.AddrInfo] // the answer to lookups
	lookups atomic.Int64
	dials   atomic.Int64
	named   atomic.Int64 // the host that every DNS name stands for
}

func inWorld(t *testing.T, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, fabric: fabric.New(fabric.Options{Latency: func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond }, Seed: 1})}
		t.Cleanup(func() { w.fabric.Close() })
		f(w)
	})
}

func ipOf(n int64) netip.Addr { return netip.AddrFrom4([4]byte{20, 1, byte(n), 1}) }

func (w *world) LookupIPAddr(context.Context, string) ([]net.IPAddr, error) {
	return []net.IPAddr{{IP: ipOf(w.named.Load()).AsSlice()}}, nil
}

func (w *world) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (w *world) host(n int64, more ...libp2p.Option) host.Host {
	dns, err := madns.NewResolver(madns.WithDefaultResolver(w))
	must.Succeed(w, err)
	h, err := libp2p.New(append(more, w.fabric.NIC(ipOf(n), fabric.Line{}).Transport(), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", ipOf(n))),
		libp2p.MultiaddrResolver(swarm.ResolverFromMaDNS{Resolver: dns}), libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.DisableIdentifyAddressDiscovery())...)
	must.Succeed(w, err)
	w.Cleanup(func() { h.Close() })
	return h
}

// identity lets a host start again with its ID.
func (w *world) identity() libp2p.Option {
	key, _, err := crypto.GenerateEd25519Key(nil)
	must.Succeed(w, err)
	return libp2p.Identity(key)
}

// keep runs a set on h with one peer.
func (w *world) keep(h host.Host, p peer.AddrInfo) *peering.Set {
	s := peering.New(peering.Options{
		Host: h, Admit: func(peer.ID) { w.dials.Add(1) }, Prefer: func(peer.ID, bool) {}, Logger: slog.New(slog.DiscardHandler),
		Find: func(context.Context, peer.ID) iter.Seq2[peer.AddrInfo, error] {
			w.lookups.Add(1)
			return func(yield func(peer.AddrInfo, error) bool) {
				if found := w.found.Load(); found != nil {
					yield(*found, nil)
				}
			}
		},
	})
	must.Succeed(w, s.Add(p))
	done := make(chan struct{})
	go func() { s.Run(w.Context()); close(done) }()
	w.Cleanup(func() { <-done })
	return s
}

// after waits, and checks the state of a set's only peer: connected if cause is empty.
func (w *world) after(d time.Duration, s *peering.Set, cause dialerr.Cause) {
	w.Helper()
	time.Sleep(d)
	if got := s.List()[0]; got.Connected != (cause == "") || got.Cause != cause {
		w.Fatalf("after %v: connected %v, cause %q; want the cause %q", d, got.Connected, got.Cause, cause)
	}
}

func TestAPeerIsRedialledAfterAnyOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		key := w.identity()
		origin := w.host(1, key)
		s := w.keep(w.host(0), *host.InfoFromHost(origin))
		for _, outage := range []time.Duration{5 * time.Second, time.Hour} {
			w.after(20*time.Second, s, "")
			origin.Close()
			w.after(outage, s, refused)
			origin = w.host(1, key)
		}
		w.after(20*time.Second, s, "")
		if dials, lookups := w.dials.Load(), w.lookups.Load(); dials > 500 || lookups > 20 {
			w.Errorf("%d dials and %d lookups in an hour", dials, lookups)
		}
	})
}

func TestASilentDeathIsNoticed(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.keep(w.host(0), *host.InfoFromHost(w.host(1)))
		w.after(time.Minute, s, "")
		w.fabric.NIC(ipOf(1), fabric.Line{}).SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		if time.Sleep(16 * time.Second); s.List()[0].Connected {
			w.Error("the peer still counts as connected")
		}
	})
}

func TestANameIsResolvedAnew(t *testing.T) {
	inWorld(t, func(w *world) {
		key := w.identity()
		origin := w.host(1, key)
		w.named.Store(1)
		s := w.keep(w.host(0), peer.AddrInfo{ID: origin.ID(), Addrs: []ma.Multiaddr{ma.StringCast("/dns4/origin.test/tcp/4001")}})
		w.after(time.Minute, s, "")
		origin.Close()
		w.host(2, key)
		w.after(time.Minute, s, refused)
		w.named.Store(2)
		w.after(20*time.Second, s, "")
	})
}

func TestAPeerWithoutAddressesIsLookedUp(t *testing.T) {
	inWorld(t, func(w *world) {
		origin := w.host(1)
		s := w.keep(w.host(0), peer.AddrInfo{ID: origin.ID()})
		w.after(2*time.Second, s, dialerr.Nowhere)
		w.found.Store(host.InfoFromHost(origin))
		w.after(15*time.Second, s, "")
	})
}

func TestPeersThatNameEachOtherSettle(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.host(0), w.host(1)
		s := w.keep(a, *host.InfoFromHost(b))
		w.keep(b, *host.InfoFromHost(a))
		w.after(time.Minute, s, "")
		must.Succeed(w, a.Network().ClosePeer(b.ID()))
		w.after(5*time.Second, s, "")
		dials := w.dials.Load()
		if w.after(10*time.Minute, s, ""); w.dials.Load() != dials {
			w.Errorf("%d dials while they were connected", w.dials.Load()-dials)
		}
	})
}

func TestAPeerThatHangsUpGetsBackoff(t *testing.T) {
	inWorld(t, func(w *world) {
		rude := w.host(1)
		rude.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
			time.AfterFunc(time.Second, func() { c.Close() })
		}})
		w.keep(w.host(0), *host.InfoFromHost(rude))
		if time.Sleep(5 * time.Minute); w.dials.Load() < 15 || w.dials.Load() > 45 {
			w.Errorf("%d dials in five minutes", w.dials.Load())
		}
	})
}

func TestGatersStillApply(t *testing.T) {
	inWorld(t, func(w *world) {
		origin := w.host(1)
		gater, err := conngater.NewBasicConnectionGater(nil)
		must.Succeed(w, err)
		must.Succeed(w, gater.BlockPeer(origin.ID()))
		must.Succeed(w, gater.BlockAddr(ipOf(1).AsSlice()))
		s := w.keep(w.host(0, libp2p.ConnectionGater(gater)), *host.InfoFromHost(origin))
		if w.after(time.Minute, s, dialerr.Banned); w.lookups.Load() > 0 {
			w.Error("a banned peer was looked up")
		}
		must.Succeed(w, gater.UnblockPeer(origin.ID()))
		w.after(time.Minute, s, dialerr.Filtered)
		must.Succeed(w, gater.UnblockAddr(ipOf(1).AsSlice()))
		s.Retry(origin.ID())
		w.after(time.Second, s, "")
	})
}

func TestAPeerIsTrimmedOnlyOnceRemoved(t *testing.T) {
	inWorld(t, func(w *world) {
		trimmer, err := connmgr.NewConnManager(1, 1, connmgr.WithGracePeriod(0))
		must.Succeed(w, err)
		h, origin, useful := w.host(0, libp2p.ConnectionManager(trimmer)), w.host(1), w.host(2)
		s := w.keep(h, *host.InfoFromHost(origin))
		must.Succeed(w, h.Connect(w.Context(), *host.InfoFromHost(useful)))
		trimmer.TagPeer(useful.ID(), "useful", 100)
		if w.after(time.Minute, s, ""); w.dials.Load() != 1 {
			w.Errorf("%d dials", w.dials.Load())
		}
		s.Remove(origin.ID())
		if time.Sleep(time.Minute); len(h.Network().ConnsToPeer(origin.ID())) > 0 || len(s.List()) > 0 {
			w.Error("the removed peer is still kept")
		}
	})
}
