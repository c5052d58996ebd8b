package service_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"golang.org/x/net/nettest"

	"github.com/p2pnode/p2pnode/internal/net/service"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var errClosed = errors.New("the test has closed the mux")

// A side is a Mux on a host of its own.
type side struct {
	*service.Mux
	host host.Host
}

func newSide(t testing.TB, listen string) side {
	muxer := *yamux.DefaultTransport
	muxer.ConnectionWriteTimeout = time.Minute // a node's is long too
	h := must.Get(libp2p.New(libp2p.ListenAddrStrings(listen), libp2p.Muxer(yamux.ID, &muxer), libp2p.ResourceManager(&network.NullResourceManager{})))
	s := side{host: h, Mux: service.New(service.Options{
		Host:        h,
		Check:       func(peer.ID) error { return nil },
		IsOutsider:  func(network.Conn) bool { return false },
		Locate:      func(context.Context, peer.ID) (peer.AddrInfo, error) { return peer.AddrInfo{}, io.ErrNoProgress },
		PunchFailed: func(peer.ID) bool { return false },
		Limit:       func(s io.ReadWriter, _ network.Conn, _ <-chan struct{}) io.ReadWriter { return s },
	})}
	t.Cleanup(s.stop)
	return s
}

func (s side) stop() {
	s.Close(errClosed)
	s.host.Close()
}

// A pair is a client, and a server that listens.
type pair struct {
	client, server side
	listener       net.Listener
}

func (p pair) dial(ctx context.Context) (net.Conn, error) {
	return p.client.Dial(ctx, nil, *host.InfoFromHost(p.server.host), "test")
}

func (p pair) connect(t testing.TB) (dialled, accepted net.Conn) {
	return must.Get(p.dial(t.Context())), must.Get(p.listener.Accept())
}

func overEachTransport(t *testing.T, test func(*testing.T, pair)) {
	for name, listen := range map[string]string{"tcp": "/ip4/127.0.0.1/tcp/0", "quic": "/ip4/127.0.0.1/udp/0/quic-v1"} {
		t.Run(name, func(t *testing.T) {
			p := pair{client: newSide(t, listen), server: newSide(t, listen)}
			p.listener = must.Get(p.server.Listen(nil, "test"))
			test(t, p)
		})
	}
}

func failsWith(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestConnsKeepTheContractOfPackageNet(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
			a, b := p.connect(t)
			return a, b, func() { a.Close(); b.Close() }, nil
		})
	})
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		a, b := p.connect(t)
		if a.RemoteAddr().String() != p.server.host.ID().String() || b.RemoteAddr() != a.LocalAddr() {
			t.Errorf("the peers are %v and %v", a.RemoteAddr(), b.RemoteAddr())
		}

		must.Get(b.Write([]byte("ab")))
		must.Get(a.Read(make([]byte, 1)))
		must.Succeed(t, a.SetDeadline(time.Now().Add(-time.Second)))
		failsWith(t, "read waiting data too late", errOf(a.Read(make([]byte, 1))), os.ErrDeadlineExceeded)
		failsWith(t, "write too late", errOf(a.Write([]byte("c"))), os.ErrDeadlineExceeded)

		must.Succeed(t, a.Close())
		failsWith(t, "read", errOf(a.Read(make([]byte, 1))), net.ErrClosed)
		failsWith(t, "write", errOf(a.Write([]byte("c"))), net.ErrClosed)
		failsWith(t, "set a deadline", a.SetDeadline(time.Time{}), net.ErrClosed)
		failsWith(t, "close again", a.Close(), net.ErrClosed)

		failsWith(t, "listen again", errOf(p.server.Listen(nil, "test")), service.ErrListening)
		must.Succeed(t, p.listener.Close())
		failsWith(t, "accept", errOf(p.listener.Accept()), net.ErrClosed)
		failsWith(t, "dial", errOf(p.dial(t.Context())), service.ErrRefused)
		failsWith(t, "dial a peer that has never listened",
			errOf(p.server.Dial(t.Context(), nil, peer.AddrInfo{ID: p.client.host.ID()}, "test")), service.ErrRefused)
		must.Get(p.server.Listen(nil, "test"))
	})
}

func TestAnswerFollowsCloseWrite(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		a, b := p.connect(t)
		defer a.Close()
		must.Get(a.Write([]byte("question")))
		must.Succeed(t, a.(interface{ CloseWrite() error }).CloseWrite())
		must.Get(b.Write(bytes.ToUpper(must.Get(io.ReadAll(b)))))
		b.Close()
		if got, err := io.ReadAll(a); string(got) != "QUESTION" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

func TestLastBytesOutliveTheProgram(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		a, b := p.connect(t)
		data := bytes.Repeat([]byte("x"), 4<<20)
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			must.Get(a.Write(data))
			a.Close()
			p.client.stop()
		})

		defer b.Close()
		if got, err := io.ReadAll(b); len(got) != len(data) || err != nil {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
	})
}

func TestBrokenConnIsNoEOF(t *testing.T) {
	ends := map[string]func(side){
		"mux closed":      func(s side) { s.Close(errClosed) },
		"connection lost": func(s side) { s.host.Network().Conns()[0].Close() },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			overEachTransport(t, func(t *testing.T, p pair) {
				a, b := p.connect(t)
				must.Get(a.Write([]byte("the first half")))
				end(p.client)
				if _, err := io.ReadAll(b); !errors.Is(err, service.ErrReset) || errors.Is(err, io.EOF) {
					t.Errorf("the read has ended with %v", err)
				}
			})
		})
	}
}

func TestWriterLearnsThatNobodyReads(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		a, b := p.connect(t)
		b.Close()
		must.Succeed(t, a.SetDeadline(time.Now().Add(time.Minute)))
		failsWith(t, "write", errOf(a.Write(make([]byte, 64<<20))), service.ErrReset)
	})
}

func TestShortDeadlinesStallNoTransfer(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		const size = 64 << 20
		a, b := p.connect(t)
		defer a.Close()
		defer b.Close()
		go a.Write(make([]byte, size))

		buffer, heard := make([]byte, 1<<20), time.Now()
		for got := 0; got < size; {
			must.Succeed(t, b.SetReadDeadline(time.Now().Add(20*time.Microsecond)))
			n, err := b.Read(buffer)
			if n > 0 {
				got, heard = got+n, time.Now()
			} else if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(heard) > 30*time.Second {
				t.Fatalf("after %d bytes: %v", got, err)
			}
		}
	})
}

func TestPeerHasALimitAndIsProtected(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		var conns []net.Conn
		for range 128 {
			a, b := p.connect(t)
			conns = append(conns, a, b)
		}
		failsWith(t, "dial once more", errOf(p.dial(t.Context())), service.ErrBusy)
		if !p.server.host.ConnManager().IsProtected(p.client.host.ID(), "") {
			t.Error("the connection manager may drop a peer with open connections")
		}

		for _, c := range conns {
			c.Close()
		}
		p.server.Close(errClosed)
		if p.server.host.ConnManager().IsProtected(p.client.host.ID(), "") {
			t.Error("the peer stays protected")
		}
	})
}

func TestStrangersBytesGetARefusal(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		must.Succeed(t, p.client.host.Connect(t.Context(), *host.InfoFromHost(p.server.host)))
		for _, request := range []string{"", "\x01short", "GET / HTTP/1.1\r\nHost: example.org\r\n\r\n"} {
			s := must.Get(p.client.host.NewStream(t.Context(), p.server.host.ID(), service.Protocol))
			must.Get(s.Write([]byte(request)))
			_ = s.CloseWrite() // the server may have closed already
			if got, _ := io.ReadAll(s); bytes.HasPrefix(got, []byte{0}) {
				t.Errorf("%q is accepted", request)
			}
			s.Close()
		}
		p.connect(t)
	})
}

// QUIC stops opening streams if ended ones stay counted.
func TestEndedConnsFreeTheirStreams(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		for i := range 600 {
			a, b := p.connect(t)
			must.Get(a.Write([]byte("unread")))
			if i%2 == 0 {
				a, b = b, a
			}
			a.Close()
			b.Close()
		}
	})
}

func TestSilentClientHoldsUpNobody(t *testing.T) {
	overEachTransport(t, func(t *testing.T, p pair) {
		must.Succeed(t, p.client.host.Connect(t.Context(), *host.InfoFromHost(p.server.host)))
		silent := must.Get(p.client.host.NewStream(t.Context(), p.server.host.ID(), service.Protocol))
		must.Get(silent.Write([]byte{1}))
		p.connect(t)

		accepted := make(chan error)
		go func() { accepted <- errOf(p.listener.Accept()) }()
		p.server.Close(errClosed)
		failsWith(t, "accept", <-accepted, net.ErrClosed)
		failsWith(t, "close the listener too", p.listener.Close(), errClosed)
	})
}

// A roster is a Group with fixed members.
type roster []peer.ID

func (roster) ID() string                             { return "team" }
func (roster) Changed() <-chan struct{}               { return nil }
func (roster) Connect(context.Context, peer.ID) error { return nil }

func (r roster) Admit(_ context.Context, p peer.ID) (string, error) {
	if !slices.Contains(r, p) {
		return "", errors.New("no member")
	}
	return p.String(), nil
}

func TestKnowingAGroupMakesNoMember(t *testing.T) {
	const listen = "/ip4/127.0.0.1/tcp/0"
	server, stranger := newSide(t, listen), newSide(t, listen)
	must.Get(server.Listen(roster{server.host.ID()}, "test"))
	must.Succeed(t, stranger.host.Connect(t.Context(), *host.InfoFromHost(server.host)))

	claimed := roster{server.host.ID(), stranger.host.ID()}
	failsWith(t, "dial", errOf(stranger.Dial(t.Context(), claimed, peer.AddrInfo{ID: server.host.ID()}, "test")), service.ErrRefused)
}
