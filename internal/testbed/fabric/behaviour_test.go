package fabric_test

import (
	"context"
	"errors"
	"flag"
	"io"
	"net/netip"
	"os"
	"reflect"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ttransport "github.com/libp2p/go-libp2p/p2p/transport/testsuite"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var lenient = flag.Bool("fabric.lenient", false, "run TestBehaviour's model without Options.Strict, to see what that gets wrong")

const (
	// moment is how long a call must wait to count as blocked.
	moment = 100 * ms
	// patience bounds what must succeed.
	patience = 20 * time.Second
	trial    = "/trial/1"
)

// ground makes hosts of one kind: real ones on loopback, or modelled ones.
type ground struct {
	*testing.T
	quic  bool
	place func() (transport libp2p.Option, listen string)
}

// everywhere runs a test on real hosts over TCP and over QUIC, and in the default model. A test may expect something
// else of QUIC, but cannot tell the model from TCP.
func everywhere(t *testing.T, test func(ground)) {
	t.Run("tcp", func(t *testing.T) { test(overTCP(t)) })
	t.Run("quic", func(t *testing.T) { test(overQUIC(t)) })
	t.Run("model", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(inModel(t)) }) })
}

func overTCP(t *testing.T) ground {
	return ground{t, false, func() (libp2p.Option, string) {
		return libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()), "/ip4/127.0.0.1/tcp/0"
	}}
}

func overQUIC(t *testing.T) ground {
	return ground{t, true, func() (libp2p.Option, string) {
		return libp2p.Transport(libp2pquic.NewTransport), "/ip4/127.0.0.1/udp/0/quic-v1"
	}}
}

func inModel(t *testing.T) ground {
	f := fabric.New(fabric.Options{Congestion: true, Strict: !*lenient, Latency: func(_, _ netip.Addr) time.Duration { return ms }})
	t.Cleanup(f.Close)
	hosts := 0
	return ground{t, false, func() (libp2p.Option, string) {
		hosts++
		return f.NIC(addr(hosts), fabric.Line{}).Transport(), f.Listen(netip.AddrPortFrom(addr(hosts), 0))
	}}
}

func (g ground) host(more ...libp2p.Option) host.Host {
	h, at := g.dialer(more...)
	must.Succeed(g, h.Network().Listen(at))
	return h
}

// dialer returns a host that does not listen, and the address at which it can.
func (g ground) dialer(more ...libp2p.Option) (host.Host, ma.Multiaddr) {
	transport, listen := g.place()
	h, err := libp2p.New(transport, libp2p.NoListenAddrs, libp2p.ChainOptions(more...),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ResourceManager(&network.NullResourceManager{}))
	must.Succeed(g, err)
	g.Cleanup(func() { h.Close() })
	return h, ma.StringCast(listen)
}

// ends are both ends of a stream.
type ends struct {
	ground
	near, far network.Stream
	// another opens a further stream. On an ordered connection, all earlier frames have then arrived.
	another func() (near, far network.Stream)
}

func (g ground) stream() ends {
	a := g.host()
	b := g.host()
	accepted := make(chan network.Stream, 1)
	b.SetStreamHandler(trial, func(s network.Stream) {
		s.Write([]byte{0}) // if it fails, so does the read
		accepted <- s
	})
	must.Succeed(g, a.Connect(g.Context(), info(b)))

	e := ends{ground: g}
	e.another = func() (near, far network.Stream) {
		near, err := a.NewStream(g.Context(), b.ID(), trial)
		must.Succeed(g, err)
		must.Succeed(g, near.SetDeadline(time.Now().Add(patience)), read(near))
		far = <-accepted
		must.Succeed(g, far.SetDeadline(time.Now().Add(patience)))
		return near, far
	}
	e.near, e.far = e.another()
	return e
}

func read(s network.Stream) error {
	_, err := s.Read(make([]byte, 1))
	return err
}

func write(s network.Stream, text string) error {
	_, err := io.WriteString(s, text)
	return err
}

// fill writes until a write has been blocked for a moment, or fails. A busy machine may take longer for the least bytes.
func fill(s network.Stream, least int) (int, error) {
	n, err := s.Write(make([]byte, least))
	if err != nil {
		return n, err
	}
	s.SetWriteDeadline(time.Now().Add(moment))
	n, err = s.Write(make([]byte, 2<<20))
	return least + n, err
}

func (g ground) expect(ok bool, saw ...any) {
	g.Helper()
	if !ok {
		g.Error(append([]any{"unexpected:"}, saw...)...)
	}
}

func (g ground) expectRest(s network.Stream, want string) {
	g.Helper()
	got, err := io.ReadAll(s)
	g.expect(err == nil && string(got) == want, string(got), err)
}

func TestBehaviourOfWindows(t *testing.T) {
	onStreams(t, map[string]func(ends){
		"a writer blocks until the other end reads": func(e ends) {
			window := 256 << 10
			if e.quic {
				window *= 2
			}
			n, err := fill(e.near, window-100)
			e.expect(os.IsTimeout(err) && n <= window+1500, n, err)

			go io.Copy(io.Discard, e.far)
			must.Succeed(e, e.near.SetDeadline(time.Now().Add(patience)), write(e.near, strings.Repeat("x", 1<<20)))
		},
		"a small read makes no room": func(e ends) {
			fill(e.near, 250<<10)
			_, err := io.CopyN(io.Discard, e.far, 64<<10)
			must.Succeed(e, err, e.near.SetDeadline(time.Time{}))
			n, err := fill(e.near, 0)
			e.expect(os.IsTimeout(err) && (e.quic || n <= 6<<10), n, err)
		},
		"a full stream holds up no other": func(e ends) {
			fill(e.near, 250<<10)
			near, far := e.another()
			must.Succeed(e, write(near, "x"), read(far))
		},
		"a read joins no writes": func(e ends) {
			must.Succeed(e, write(e.near, "one"), write(e.near, "two"))
			e.another()
			n, err := e.far.Read(make([]byte, 6))
			e.expect(err == nil && (e.quic || n == 3), n, err)
		},
	})
}

func TestBehaviourOfDeadlines(t *testing.T) {
	past := func() time.Time { return time.Now().Add(-time.Second) }
	onStreams(t, map[string]func(ends){
		"a late write sends nothing": func(e ends) {
			must.Succeed(e, e.near.SetWriteDeadline(past()))
			err := write(e.near, "late")
			e.expect(os.IsTimeout(err), err)
			must.Succeed(e, e.near.SetWriteDeadline(time.Time{}), write(e.near, "in time"), e.near.CloseWrite())
			e.expectRest(e.far, "in time")
		},
		"a read times out, and the stream goes on": func(e ends) {
			must.Succeed(e, e.far.SetReadDeadline(time.Now().Add(ms)))
			err := read(e.far)
			e.expect(os.IsTimeout(err) && errors.Is(err, os.ErrDeadlineExceeded) == e.quic, err)
			must.Succeed(e, e.far.SetReadDeadline(time.Time{}), write(e.near, "x"), read(e.far))
		},
		"a new deadline ends a waiting read": func(e ends) {
			must.Succeed(e, e.far.SetReadDeadline(time.Time{}))
			time.AfterFunc(ms, func() { e.far.SetReadDeadline(past()) })
			err := read(e.far)
			e.expect(os.IsTimeout(err), err)
		},
		"a late read gets what has arrived": func(e ends) {
			must.Succeed(e, write(e.near, "x"), e.far.SetReadDeadline(past()))
			e.another()
			err := read(e.far)
			e.expect((err != nil) == e.quic, err)
		},
	})
}

func TestBehaviourOfCloses(t *testing.T) {
	// closeConn returns once the far end has noticed.
	closeConn := func(e ends) {
		_, witness := e.another()
		must.Succeed(e, e.near.Conn().Close())
		err := read(witness)
		e.expect(errors.Is(err, network.ErrReset), err)
	}
	onStreams(t, map[string]func(ends){
		"half a close leaves the way back": func(e ends) {
			must.Succeed(e, write(e.near, "question"), e.near.CloseWrite())
			e.expect(write(e.near, "more") != nil, "a write after the close")
			e.expectRest(e.far, "question")
			must.Succeed(e, write(e.far, "answer"), e.far.Close())
			e.expectRest(e.near, "answer")
		},
		"a writer is not told of a close": func(e ends) {
			must.Succeed(e, e.near.Close())
			e.expectRest(e.far, "")
			if e.quic {
				_, err := fill(e.far, 1<<20)
				e.expect(errors.Is(err, network.ErrReset), err)
				return
			}
			n, err := fill(e.far, 250<<10)
			e.expect(os.IsTimeout(err) && n <= 256<<10, n, err)
		},
		"closing twice does no harm": func(e ends) {
			must.Succeed(e, write(e.far, "unread"), e.near.Close(), e.near.Close())
			e.expectRest(e.far, "")
			must.Succeed(e, e.near.Conn().Close(), e.near.Conn().Close())
		},
		"a close ends a waiting read": func(e ends) {
			time.AfterFunc(ms, func() { e.far.CloseRead() })
			err := read(e.far)
			e.expect(errors.Is(err, network.ErrReset), err)
		},
		"complete data outlasts its connection": func(e ends) {
			must.Succeed(e, write(e.near, "all"), e.near.Close())
			closeConn(e)
			if !e.quic {
				e.expectRest(e.far, "all")
			}
		},
		"incomplete data ends with its connection": func(e ends) {
			must.Succeed(e, write(e.near, "some"))
			closeConn(e)
			_, err := io.ReadAll(e.far)
			e.expect(errors.Is(err, network.ErrReset), err)
			err = read(e.near)
			e.expect(errors.Is(err, network.ErrReset), err)
		},
	})
}

func TestBehaviourOfResets(t *testing.T) {
	onStreams(t, map[string]func(ends){
		"both ends get the code": func(e ends) {
			must.Succeed(e, e.near.ResetWithError(7))
			err := read(e.far)
			e.expect(errors.Is(err, &network.StreamError{ErrorCode: 7, Remote: true}), err)
			err = write(e.near, "x")
			e.expect(errors.Is(err, &network.StreamError{ErrorCode: 7}), err)
		},
		"a reset ends a waiting write, and fails a close": func(e ends) {
			time.AfterFunc(10*ms, func() { e.near.Reset() })
			_, err := e.far.Write(make([]byte, 1<<20))
			e.expect(errors.Is(err, network.ErrReset), err)
			e.expect(e.far.CloseWrite() != nil, "a close succeeds")
		},
		"incomplete data is discarded": func(e ends) {
			must.Succeed(e, write(e.near, "some"), e.near.Reset())
			e.another()
			got, err := io.ReadAll(e.far)
			e.expect(errors.Is(err, network.ErrReset) && (e.quic || len(got) == 0), got, err)
		},
		"complete data stays": func(e ends) {
			must.Succeed(e, write(e.near, "all"), e.near.CloseWrite(), e.near.Reset())
			e.another()
			if !e.quic {
				e.expectRest(e.far, "all")
			}
		},
	})
}

func onStreams(t *testing.T, tests map[string]func(ends)) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { everywhere(t, func(g ground) { test(g.stream()) }) })
	}
}

func TestBehaviourOfDials(t *testing.T) {
	// gated has a dial to a host whose gater blocks it.
	gated := func(g ground, a host.Host, block func(*conngater.BasicConnectionGater) error) {
		gater := must.Get(conngater.NewBasicConnectionGater(nil))
		must.Succeed(g, block(gater))
		b := g.host(libp2p.ConnectionGater(gater))
		a.Connect(g.Context(), info(b)) // the handshake may end before the refusal arrives
		g.expect(len(b.Network().Conns()) == 0, "a connection")
	}
	for name, test := range map[string]func(g ground, a host.Host){
		"nobody listens": func(g ground, a host.Host) {
			b := g.host()
			gone, wait := info(b), patience
			must.Succeed(g, b.Close())
			if g.quic { // it gets no answer
				wait = moment
			}
			ctx, cancel := context.WithTimeout(g.Context(), wait)
			defer cancel()
			err := a.Connect(ctx, gone)
			g.expect(err != nil && (g.quic || runtime.GOOS == "windows" || errors.Is(err, syscall.ECONNREFUSED)), err)
		},
		"a host dials itself": func(g ground, a host.Host) {
			err := a.Connect(g.Context(), info(a))
			g.expect(errors.Is(err, swarm.ErrDialToSelf), err)
		},
		"another peer answers": func(g ground, a host.Host) {
			b := g.host()
			c := g.host()
			err := a.Connect(g.Context(), peer.AddrInfo{ID: c.ID(), Addrs: b.Addrs()})
			g.expect(errors.As(err, new(sec.ErrPeerIDMismatch)), err)
		},
		"a gater blocks the peer": func(g ground, a host.Host) {
			gated(g, a, func(gater *conngater.BasicConnectionGater) error { return gater.BlockPeer(a.ID()) })
		},
		"a gater blocks the address": func(g ground, a host.Host) {
			gated(g, a, func(gater *conngater.BasicConnectionGater) error {
				return gater.BlockAddr(must.Get(manet.ToIP(a.Addrs()[0])))
			})
		},
		"the network is private": func(g ground, a host.Host) {
			if g.quic {
				g.Skip("QUIC has no private networks")
			}
			b := g.host(libp2p.PrivateNetwork(make([]byte, 32)))
			ctx, cancel := context.WithTimeout(g.Context(), moment)
			defer cancel()
			g.expect(a.Connect(ctx, info(b)) != nil, "a connection")
		},
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(g ground) {
				a := g.host()
				test(g, a)
			})
		})
	}
}

var stress = flag.Bool("fabric.stress", false, "run all of go-libp2p's transport suite on real hosts too")

// TestBehaviourOfTransports runs go-libp2p's own suite.
func TestBehaviourOfTransports(t *testing.T) {
	for _, test := range ttransport.Subtests {
		_, name, _ := strings.Cut(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name(), ".Subtest")
		run := func(g ground) {
			if g.quic && strings.Contains(name, "ManyConn") {
				g.Skip("a QUIC transport cannot listen twice on port 0")
			}
			if g.quic && name == "Cancel" {
				g.Skip("quic-go begins a handshake even with an ended context, and may finish it before it looks at that")
			}
			a, at := g.dialer()
			b, _ := g.dialer()
			of := func(h host.Host) transport.Transport { return h.Network().(*swarm.Swarm).TransportForListening(at) }
			test(g.T, of(a), of(b), at, a.ID())
		}

		t.Run(name, func(t *testing.T) {
			heavy := strings.Contains(name, "Stress")
			if heavy {
				testbed.Long(t)
			}
			// In real time the heavy tests are slow, and StreamReset allows a busy machine only 50 ms.
			if !*stress && (heavy || name == "StreamReset") {
				synctest.Test(t, func(t *testing.T) { run(inModel(t)) })
				return
			}
			everywhere(t, run)
		})
	}
}
