package netpath_test

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-yamux/v5"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func plainHost(t *testing.T, listen string, options ...libp2p.Option) host.Host {
	h := must.Get(libp2p.New(append(options, libp2p.ListenAddrStrings(listen), libp2p.DisableMetrics(), libp2p.DisableRelay())...))
	t.Cleanup(func() { h.Close() })
	return h
}

func TestAPlainHostKnowsItsRoundTrip(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/0/ws", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		a, b := plainHost(t, listen), plainHost(t, listen)
		must.Succeed(t, a.Connect(t.Context(), *host.InfoFromHost(b)))
		testbed.Await(t, 5*time.Second, listen, func() bool { return netpath.Of(a, b.ID()).MinRTT > 0 && netpath.Of(b, a.ID()).MinRTT > 0 })
	}
}

func TestTimeoutFollowsThePath(t *testing.T) {
	const s = time.Second
	for _, c := range []struct{ busy, least, most time.Duration }{
		{0, 5 * s, 11 * s},
		{30 * s, 34 * s, 42 * s},
		{time.Hour, 120 * s, 121 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := fabric.New(fabric.Options{Congestion: true, Latency: func(_, _ netip.Addr) time.Duration { return s / 2 }})
			t.Cleanup(func() { f.Close() })
			at := func(ip string) host.Host {
				return plainHost(t, "/ip4/"+ip+"/tcp/1", f.NIC(netip.MustParseAddr(ip), fabric.Line{}).Transport())
			}
			a, b := at("10.0.0.1"), at("10.0.0.2")
			a.SetStreamHandler("/drip", func(in network.Stream) { io.Copy(io.Discard, in) })
			must.Succeed(t, b.Connect(t.Context(), *host.InfoFromHost(a)))
			out := must.Get(b.NewStream(t.Context(), a.ID(), "/drip"))
			go func() {
				for end := time.Now().Add(c.busy); time.Now().Before(end) && backoff.Sleep(t.Context(), s); {
					out.Write(make([]byte, 2000))
				}
			}()

			began := time.Now()
			ctx, cancel := netpath.WithTimeout(t.Context(), a, b.ID(), s)
			defer cancel()
			<-ctx.Done()
			took, err := time.Since(began), netpath.Err(ctx, ctx.Err())
			if took < c.least || took > c.most || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("busy for %v: %v after %v", c.busy, err, took)
			}
		})
	}
}

func TestDownloadTimesOutOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		received := func() int64 { return min(time.Since(began), time.Minute).Milliseconds() }
		ctx, cancel := netpath.WithProgress(t.Context(), 20*time.Second, received)
		defer cancel()

		<-ctx.Done()
		if took := time.Since(began); took != 80*time.Second {
			t.Errorf("a download that stops after a minute has ended after %v, want 80s", took)
		}
	})
}

// countedConn is a connection over TCP and yamux whose counters stand still.
type countedConn struct {
	network.Conn
	connstats.TCP
	stats connstats.Stats
}

func (c countedConn) As(target any) bool {
	switch target := target.(type) {
	case **yamux.Session:
		*target = new(yamux.Session)
	case *connstats.TCP:
		*target = c
	default:
		return false
	}
	return true
}

func (c countedConn) Stats() (connstats.Stats, bool) { return c.stats, true }

func TestPiecesFollowThePath(t *testing.T) {
	const most, ms = 64 << 10, time.Millisecond
	for _, c := range []struct {
		name  string
		stats connstats.Stats
		want  int
	}{
		{"near", connstats.Stats{RTT: ms, Window: 14 << 10}, most},
		{"fast", connstats.Stats{RTT: 50 * ms, Window: 1 << 20, Sent: 10 << 20}, most},
		{"fast but young", connstats.Stats{RTT: 50 * ms, Window: 1 << 20, Sent: 160 << 10}, 10 << 10},
		{"slow", connstats.Stats{RTT: 2000 * ms, Window: 64 << 10, Sent: 10 << 20}, 8 << 10},
		{"new", connstats.Stats{RTT: 50 * ms, Window: 14 << 10}, 4 << 10},
	} {
		if got := netpath.PieceSize(countedConn{stats: c.stats}, most); got != c.want {
			t.Errorf("%s: pieces of %d bytes, want %d", c.name, got, c.want)
		}
	}
}
