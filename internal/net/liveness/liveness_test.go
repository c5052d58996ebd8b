package liveness_test

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// world has hosts 20 ms apart, in virtual time.
type world struct {
	*testing.T
	fabric *fabric.Fabric
	hosts  []host.Host
}

func inWorld(t *testing.T, f func(*world)) { inWorldWith(t, fabric.Options{}, f) }

func inWorldWith(t *testing.T, o fabric.Options, f func(*world)) {
	o.Latency = func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond }
	o.Seed = 1
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, fabric: fabric.New(o)}
		defer func() {
			for _, h := range w.hosts {
				h.Close()
			}
			w.fabric.Close()
		}()
		f(w)
	})
}

func (w *world) host(line fabric.Line, more ...libp2p.Option) (host.Host, *fabric.NIC) {
	addr := netip.AddrFrom4([4]byte{20, 1, byte(len(w.hosts)), 1})
	nic := w.fabric.NIC(addr, line)
	h, err := libp2p.New(append(more, nic.Transport(), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.DisableIdentifyAddressDiscovery())...)
	if err != nil {
		w.Fatal(err)
	}
	w.hosts = append(w.hosts, h)
	return h, nic
}

func (w *world) dial(from, to host.Host) {
	w.Helper()
	if err := redial.Dial(w.Context(), from, *host.InfoFromHost(to)); err != nil {
		w.Fatal(err)
	}
}

func TestStatesOfAPlainHost(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.host(fabric.Line{})
		b, nic := w.host(fabric.Line{})
		after := func(d time.Duration, want silence.State, when string) {
			w.Helper()
			time.Sleep(d)
			if got := liveness.Of(a, b.ID()); got != want {
				w.Fatalf("%s: the state is %v, want %v", when, got, want)
			}
		}

		after(0, silence.Away, "before a dial")
		w.dial(a, b)
		after(0, silence.Moving, "after the handshake")
		after(time.Minute, silence.Quiet, "when idle")
		liveness.Expect(a, b.ID())
		after(0, silence.Probed, "when expected")
		after(time.Second, silence.Moving, "after the answer")

		nic.SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		after(10*time.Second, silence.Quiet, "when cut off")
		for range 100 {
			liveness.Expect(a, b.ID())
		}
		after(3*time.Second, silence.Probed, "without an answer")
		if n := len(a.Network().ConnsToPeer(b.ID())[0].GetStreams()); n != 1 {
			w.Errorf("%d streams are open, want one probe", n)
		}
		after(2*time.Second, silence.Away, "after the probe's time")
	})
}

// No count of probes leaves a dead connection unjudged.
func TestManyPeersDieAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		a, nic := w.host(fabric.Line{}, libp2p.ResourceManager(&network.NullResourceManager{}))
		for range 140 {
			b, _ := w.host(fabric.Line{})
			w.dial(a, b)
		}
		nic.SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		time.Sleep(silence.QuietTime)

		for _, p := range a.Network().Peers() {
			liveness.Expect(a, p)
		}
		time.Sleep(5 * time.Second)
		if n := len(a.Network().Conns()); n > 0 {
			w.Errorf("%d connections are left", n)
		}
	})
}

func TestProbeClosesOnlyTheDead(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.host(fabric.Line{})
		b, nic := w.host(fabric.Line{}, libp2p.Ping(false))
		w.dial(a, b)
		time.Sleep(silence.QuietTime)
		if liveness.Check(w.Context(), a, b.ID()); !redial.Connected(a, b.ID()) {
			w.Fatal("a live connection was closed")
		}
		nic.SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		time.Sleep(silence.QuietTime)
		began := time.Now()
		if liveness.Check(w.Context(), a, b.ID()); redial.Connected(a, b.ID()) || time.Since(began) > 5*time.Second {
			w.Errorf("after %v: connected %v", time.Since(began), redial.Connected(a, b.ID()))
		}
	})
}

// The probe does not get through a line that is full, but the peer's data does.
func TestProbeSparesASlowLine(t *testing.T) {
	inWorld(t, func(w *world) {
		a, nic := w.host(fabric.Line{})
		b, _ := w.host(fabric.Line{})
		b.SetStreamHandler("/drip", func(s network.Stream) {
			defer s.Close()
			for range 3 {
				time.Sleep(3 * time.Second)
				s.Write([]byte{1})
			}
		})
		w.dial(a, b)
		s, err := a.NewStream(w.Context(), b.ID(), "/drip")
		if err != nil {
			w.Fatal(err)
		}
		defer s.Close()
		s.Write([]byte{1})
		time.Sleep(time.Second)
		nic.SetLine(fabric.Line{Up: 100})
		go liveness.Check(w.Context(), a, b.ID())
		if got, err := io.ReadAll(netpath.Reader(a, s)); len(got) != 3 {
			w.Errorf("read %v, %v", got, err)
		}
		nic.SetLine(fabric.Line{})
	})
}

// download has one host fetch endless data from another, until stop is called.
func (w *world) download(to, from host.Host) (stop func()) {
	from.SetStreamHandler("/bulk", func(s network.Stream) {
		defer s.Reset()
		for piece := make([]byte, 4<<10); ; {
			if _, err := s.Write(piece); err != nil {
				return
			}
		}
	})
	w.dial(to, from)
	s, err := to.NewStream(w.Context(), from.ID(), "/bulk")
	if err != nil {
		w.Fatal(err)
	}
	go io.Copy(io.Discard, netpath.Reader(to, s))
	return func() { s.Reset() }
}

func TestProbeBesideADownload(t *testing.T) {
	fullModem := fabric.Line{Down: 200_000, Queue: 8 * time.Second}
	for name, c := range map[string]struct {
		line   fabric.Line
		way    fabric.Cut // to the probed peer
		within time.Duration
	}{
		"a live peer behind a full queue": {fullModem, fabric.Open, netpath.RTTMax},
		"a dead peer behind a full queue": {fullModem, fabric.Hold, 5*time.Second + netpath.RTTMax},
		"a dead peer on a good line":      {fabric.Line{Down: 10_000_000, Queue: 50 * time.Millisecond}, fabric.Hold, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inWorldWith(t, fabric.Options{Congestion: true, Strict: true}, func(w *world) {
				a, _ := w.host(c.line)
				idle, nic := w.host(fabric.Line{})
				sender, _ := w.host(fabric.Line{})
				w.dial(a, idle)
				defer w.download(a, sender)()
				time.Sleep(time.Minute) // of virtual time, in which the queue fills
				nic.SetGroup(1)
				w.fabric.SetCut(0, 1, c.way)

				began := time.Now()
				liveness.Check(w.Context(), a, idle.ID())
				connected, took := redial.Connected(a, idle.ID()), time.Since(began)
				if connected != (c.way == fabric.Open) || took > c.within {
					t.Errorf("after %v: connected %v", took, connected)
				}
			})
		})
	}
}

func TestWatchDropsTheOldAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.host(fabric.Line{})
		before, nic := w.host(fabric.Line{})
		after, _ := w.host(fabric.Line{}, libp2p.Identity(before.Peerstore().PrivKey(before.ID())))
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		go liveness.Watch(ctx, a)
		w.dial(before, a)
		time.Sleep(10 * time.Second)
		nic.SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		w.dial(after, a)
		time.Sleep(2 * time.Second)
		if conns := a.Network().ConnsToPeer(after.ID()); len(conns) != 1 || conns[0].Stat().Opened.Before(time.Now().Add(-5*time.Second)) {
			w.Errorf("connections: %v", conns)
		}
	})
}

func TestARedialEndsTheAbandonedConnectionAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.host(fabric.Line{})
		before, nic := w.host(fabric.Line{})
		go liveness.Watch(w.Context(), a)
		w.dial(before, a)
		time.Sleep(10 * time.Second)
		nic.SetGroup(1)
		w.fabric.SetCut(0, 1, fabric.Hold)
		liveness.Check(w.Context(), before, a.ID())

		// The same peer comes back by another line, so that the close never arrives.
		after, _ := w.host(fabric.Line{}, libp2p.Identity(before.Peerstore().PrivKey(before.ID())), libp2p.Peerstore(before.Peerstore()))
		go liveness.Watch(w.Context(), after)
		w.dial(after, a)
		if conns := a.Network().ConnsToPeer(after.ID()); len(conns) != 1 || time.Since(conns[0].Stat().Opened) > time.Second {
			w.Errorf("connections: %v", conns)
		}
	})
}
