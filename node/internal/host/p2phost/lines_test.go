package p2phost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

func virtualHost(t *testing.T, options ...libp2p.Option) host.Host {
	h := must.Get(libp2p.New(append(options, libp2p.DisableMetrics(), libp2p.DisableRelay(), patch.LimitDials)...))
	t.Cleanup(func() { h.Close() })
	return h
}

// scripted is a transport without sockets. Port 1 is silent, port 2 refuses, and port 3 answers after 2 s and then hangs.
// Port 4 does so at once.
type scripted struct{ transport.Transport }

func (scripted) Protocols() []int            { return []int{ma.P_TCP} }
func (scripted) CanDial(a ma.Multiaddr) bool { return !maddr.IsQUIC(a) }
func (scripted) Proxy() bool                 { return false }

func (scripted) DialWithUpdates(ctx context.Context, a ma.Multiaddr, _ peer.ID, updates chan<- transport.DialUpdate) (transport.CapableConn, error) {
	switch must.Get(a.ValueForProtocol(ma.P_TCP)) {
	case "2":
		return nil, syscall.ECONNREFUSED
	case "3":
		backoff.Sleep(ctx, 2*time.Second)
		fallthrough
	case "4":
		updates <- transport.DialUpdate{Kind: transport.UpdateKindHandshakeProgressed, Addr: a}
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestDialsLastAsLongAsTheyPromise(t *testing.T) {
	const silent, refusing, slow = "/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/2", "/ip4/10.0.0.1/tcp/3"
	for _, c := range []struct {
		name          string
		addrs         []string
		awaited, gone bool
		want          time.Duration
	}{
		{"dead", []string{silent}, false, false, 5 * time.Second},
		{"answering", []string{silent, slow}, false, false, 22 * time.Second},
		{"awaited", []string{silent, "/ip4/127.0.0.1/tcp/2"}, true, false, redial.AwaitTime},
		{"awaited but gone", []string{silent, refusing}, true, true, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := virtualHost(t, libp2p.NoListenAddrs, libp2p.Transport(func() scripted { return scripted{} }))
			p := peer.AddrInfo{ID: test.RandPeerIDFatal(t)}
			for _, a := range c.addrs {
				p.Addrs = append(p.Addrs, ma.StringCast(a))
			}
			if c.awaited {
				defer redial.Await(h, p)()
			}

			began := time.Now()
			ctx, cancel := redial.Within(t.Context(), h, p.ID, 10*time.Second)
			defer cancel()
			err := h.Connect(ctx, p)
			if took := time.Since(began); (took-c.want).Abs() > time.Second || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: %v after %v, want a timeout after %v", c.name, err, took, c.want)
			}
			if cause := dialerr.Of(err); (cause.Describe(err) == cause.Words()) != c.gone {
				t.Errorf("%s: the peer %s", c.name, cause.Describe(err))
			}
		})
	}
}

// scriptedQUIC refuses every dial, and notes its time.
type scriptedQUIC struct {
	transport.Transport
	dialledAt time.Time
}

func (*scriptedQUIC) Protocols() []int            { return []int{ma.P_QUIC_V1} }
func (*scriptedQUIC) CanDial(a ma.Multiaddr) bool { return maddr.IsQUIC(a) }
func (*scriptedQUIC) Proxy() bool                 { return false }

func (q *scriptedQUIC) Dial(context.Context, ma.Multiaddr, peer.ID) (transport.CapableConn, error) {
	q.dialledAt = time.Now()
	return nil, syscall.ECONNREFUSED
}

func TestQUICYieldsToAnAnsweredHandshake(t *testing.T) {
	for overTCP, want := range map[string]time.Duration{
		"/ip4/10.0.0.1/tcp/1": quicDelay,
		"/ip4/10.0.0.1/tcp/4": 4 * time.Second, // the handshake's time
		"/ip4/10.0.0.2/tcp/4": quicDelay,
	} {
		synctest.Test(t, func(t *testing.T) {
			quic := new(scriptedQUIC)
			h := virtualHost(t, libp2p.NoListenAddrs, libp2p.SwarmOpts(swarm.WithDialRanker(rankDials)),
				libp2p.Transport(func() scripted { return scripted{} }), libp2p.Transport(func() *scriptedQUIC { return quic }))
			addrs := []ma.Multiaddr{ma.StringCast(overTCP), ma.StringCast("/ip4/10.0.0.1/udp/1/quic-v1")}

			began := time.Now()
			h.Connect(t.Context(), peer.AddrInfo{ID: test.RandPeerIDFatal(t), Addrs: addrs})
			if got := quic.dialledAt.Sub(began); (got - want).Abs() > time.Second/4 {
				t.Errorf("beside %s, QUIC is dialled after %v, want %v", overTCP, got, want)
			}
		})
	}
}

func TestIdentifyBehindAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Congestion: true, Latency: func(_, _ netip.Addr) time.Duration { return 3 * time.Second }})
		t.Cleanup(func() { f.Close() })
		at := func(ip string) host.Host {
			return virtualHost(t, f.NIC(netip.MustParseAddr(ip), fabric.Line{}).Transport(), libp2p.ListenAddrStrings("/ip4/"+ip+"/tcp/1"),
				libp2p.ResourceManager(&network.NullResourceManager{}))
		}
		a := at("10.0.0.1")
		go patch.Reidentify(t.Context(), a)

		var dials sync.WaitGroup
		for i := range 100 { // none is skipped, however many time out at once
			b := *host.InfoFromHost(at(fmt.Sprint("10.1.", i, ".1"))) // libp2p takes only ten pushes at once from a subnet
			dials.Go(func() {
				defer redial.Await(a, b)()
				if err := redial.Dial(t.Context(), a, b); err != nil {
					t.Error(err)
				}
				time.Sleep(13 * time.Second)
				if must.Get(a.Peerstore().FirstSupportedProtocol(b.ID, ping.ID)) == "" {
					t.Errorf("peer %d is not identified", i)
				}
			})
		}
		dials.Wait()
		if got := netpath.Stretch(a, time.Second); got <= time.Second {
			t.Errorf("a lookup's second lasts %v", got)
		}
	})
}

func TestAStreamMayNameItsProtocolLate(t *testing.T) {
	const delay = 110 * time.Second // an outage of a minute, and TCP's backoff after it
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{})
		t.Cleanup(func() { f.Close() })
		at := func(ip string) host.Host {
			return virtualHost(t, f.NIC(netip.MustParseAddr(ip), fabric.Line{}).Transport(), libp2p.ListenAddrStrings("/ip4/"+ip+"/tcp/1"), patch.AwaitNegotiation)
		}
		a, b := at("10.0.0.1"), at("10.0.0.2")
		var handled atomic.Bool
		b.SetStreamHandler("/late", func(network.Stream) { handled.Store(true) })
		must.Succeed(t, a.Connect(t.Context(), *host.InfoFromHost(b)))

		began := time.Now()
		late, nameless := must.Get(a.Network().NewStream(t.Context(), b.ID())), must.Get(a.Network().NewStream(t.Context(), b.ID()))
		must.Get(io.WriteString(late, "\x13/multistream/1.0.0\n"))
		time.Sleep(delay)
		_, err := io.WriteString(late, "\x06/late\n")
		time.Sleep(time.Second)
		if !handled.Load() {
			t.Errorf("the stream is not handled: %v", err)
		}

		if _, err := io.ReadAll(nameless); err == nil || time.Since(began) > 2*time.Minute {
			t.Errorf("a stream without a name ends after %v: %v", time.Since(began), err)
		}
	})
}

func TestAHostNeedNotSpeakIdentify(t *testing.T) {
	h := virtualHost(t, libp2p.NoListenAddrs, libp2p.NoTransports)
	h.RemoveStreamHandler(identify.IDPush)
	must.Succeed(t, patch.Reidentify(t.Context(), h))
}

// slowConn reads 4 kB a second until its end, and then neither reads nor writes.
type slowConn struct {
	net.Conn
	end    time.Time
	closed <-chan struct{}
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 4000)])
	time.Sleep(time.Duration(n) * time.Second / 4000)
	c.freeze()
	return n, err
}

func (c slowConn) Write(p []byte) (int, error) {
	c.freeze()
	return c.Conn.Write(p)
}

func (c slowConn) freeze() {
	if time.Now().After(c.end) {
		<-c.closed
	}
}

// muxedConn is enough of a connection to be judged.
type muxedConn struct {
	network.Conn
	muxed network.MuxedConn
}

func (c muxedConn) As(target any) bool          { return c.muxed.As(target) }
func (c muxedConn) Close() error                { return c.muxed.Close() }
func (c muxedConn) IsClosed() bool              { return c.muxed.IsClosed() }
func (muxedConn) RemotePeer() peer.ID           { return "far" }
func (muxedConn) RemoteMultiaddr() ma.Multiaddr { return ma.StringCast("/ip4/10.0.0.1/tcp/1") }
func (muxedConn) ID() string                    { return "1" }
func (muxedConn) Stat() network.ConnStats       { return network.ConnStats{} }
func (muxedConn) GetStreams() []network.Stream  { return nil }

// NewStream waits for ever, as behind a full queue.
func (muxedConn) NewStream(ctx context.Context) (network.Stream, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// hostOfConn is a host with one connection.
type hostOfConn struct {
	host.Host
	conn network.Conn
}

func (h hostOfConn) Network() network.Network { return networkOfConn{h.Host.Network(), h.conn} }

type networkOfConn struct {
	network.Network
	conn network.Conn
}

func (n networkOfConn) Conns() []network.Conn              { return []network.Conn{n.conn} }
func (n networkOfConn) ConnsToPeer(peer.ID) []network.Conn { return n.Conns() }

func TestMuxerClosesTheDeadButNotTheSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := virtualHost(t, libp2p.NoListenAddrs, libp2p.NoTransports)
		var config libp2p.Config
		must.Do(muxer(&config))
		here, there := net.Pipe()
		end := time.Now().Add(5 * time.Minute)
		near := must.Get(config.Muxers[0].Muxer.NewConn(here, false, nil)).(*metered)
		far := must.Get(config.Muxers[0].Muxer.NewConn(slowConn{there, end, near.session.CloseChan()}, true, nil))
		defer far.Close()
		must.Get(near.session.Ping())

		s := must.Get(near.OpenStream(t.Context()))
		go s.Write(make([]byte, 2<<20))
		go io.Copy(io.Discard, must.Get(far.AcceptStream()))
		go liveness.Watch(t.Context(), hostOfConn{h, muxedConn{muxed: near}})
		<-near.session.CloseChan()
		if after := time.Since(end); after < 0 || after > 41*time.Second {
			t.Errorf("closed %v after the line's end", after)
		}
	})
}
