package nat_test

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/quic-go/quic-go"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

const latency = 25 * time.Millisecond // one way

// internet carries UDP packets in memory and in virtual time, through NATs whose addresses can change.
type internet struct {
	t *testing.T

	mu      sync.Mutex // guards the sockets too
	sockets []*socket
}

func onInternet(t *testing.T, f func(*testing.T, *internet)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for the last timers of QUIC
		f(t, &internet{t: t})
	})
}

type packet struct {
	from netip.AddrPort
	data []byte
}

// socket is the only UDP socket of a machine. It is behind a port-restricted cone NAT if its two addresses differ.
type socket struct {
	net.PacketConn // the methods that QUIC does not call
	in             *internet
	inbox          chan packet
	closed         chan struct{}
	closing        sync.Once

	inside, outside netip.AddrPort
	sentTo          map[netip.AddrPort]bool
	cut             bool
	onlyRelays      bool // the NAT lets no hole be punched
}

func (s *socket) WriteTo(p []byte, addr net.Addr) (int, error) {
	at := addr.(*net.UDPAddr).AddrPort()
	to := netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if !s.cut {
		s.sentTo[to] = true
		sent, blocks := packet{s.outside, slices.Clone(p)}, s.onlyRelays
		time.AfterFunc(latency, func() { s.in.deliver(to, sent, blocks) })
	}
	return len(p), nil
}

func (in *internet) deliver(to netip.AddrPort, p packet, onlyRelays bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, s := range in.sockets {
		if s.outside == to && !s.cut && (s.inside == s.outside || s.sentTo[p.from] && !onlyRelays) {
			select {
			case s.inbox <- p:
			default:
			}
		}
	}
}

func (s *socket) ReadFrom(p []byte) (int, net.Addr, error) {
	select {
	case got := <-s.inbox:
		return copy(p, got.data), net.UDPAddrFromAddrPort(got.from), nil
	case <-s.closed:
		return 0, nil, net.ErrClosed
	}
}

// SetReadDeadline ends reading: QUIC sets a deadline only to close.
func (s *socket) SetReadDeadline(time.Time) error { return s.Close() }
func (s *socket) Close() error                    { s.closing.Do(func() { close(s.closed) }); return nil }
func (s *socket) LocalAddr() net.Addr             { return net.UDPAddrFromAddrPort(s.inside) }
func (s *socket) SetReadBuffer(int) error         { return nil }
func (s *socket) SetWriteBuffer(int) error        { return nil }

func (s *socket) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return s.inside.Addr().AsSlice(), nil
}

// change alters the socket's line or NAT.
func (s *socket) change(f func()) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	f()
}

// reboot has the NAT forget its mappings, and come back at an address.
func (s *socket) reboot(ip string) {
	s.change(func() { s.outside, s.cut = endpoint(ip), false; clear(s.sentTo) })
}

func endpoint(ip string) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr(ip), 4101) }

// machine is a host as a node makes it.
type machine struct {
	host.Host
	*socket
	relays *nat.Relays
	key    crypto.PrivKey
	stop   func()
}

func (m *machine) info() peer.AddrInfo { return peer.AddrInfo{ID: m.ID(), Addrs: m.Addrs()} }

// machine starts a host. A nil key is a new one.
func (in *internet) machine(inside, outside string, key crypto.PrivKey) *machine {
	s := &socket{in: in, inbox: make(chan packet, 256), closed: make(chan struct{}),
		inside: endpoint(inside), outside: endpoint(outside), sentTo: make(map[netip.AddrPort]bool)}
	s.change(func() { in.sockets = append(in.sockets, s) })
	sockets := func(life fx.Lifecycle, reset quic.StatelessResetKey, token quic.TokenGeneratorKey) (*quicreuse.ConnManager, error) {
		m, err := quicreuse.NewConnManager(reset, token,
			quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return s, nil }),
			quicreuse.OverrideListenUDP(func(_ string, at *net.UDPAddr) (net.PacketConn, error) {
				if at.Port == 0 { // AutoNAT's dialler
					return nil, net.ErrClosed
				}
				return s, nil
			}))
		if err == nil {
			life.Append(fx.StopHook(m.Close))
		}
		return m, err
	}
	if key == nil {
		key, _, _ = crypto.GenerateEd25519Key(nil) // the system's randomness does not fail
	}
	book, err := peerscore.Open(in.t.Context(), datastore.NewMapDatastore())
	if err != nil {
		in.t.Fatal(err)
	}
	relays := nat.RelaysOn(func() ([]net.Addr, error) { return nil, nil })
	h, err := p2phost.New(key, book, relays, p2phost.Options{
		Listen: []string{"/ip4/" + inside + "/udp/4101/quic-v1"},
		Libp2p: []libp2p.Option{
			libp2p.Transport(libp2pquic.NewTransport), libp2p.QUICReuse(sockets), libp2p.ResourceManager(&network.NullResourceManager{}),
		},
	})
	if err != nil {
		in.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- relays.Watch(ctx, h, false) }()
	m := &machine{Host: h, socket: s, relays: relays, key: key, stop: sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			in.t.Error(err)
		}
		h.Close()
	})}
	in.t.Cleanup(m.stop)
	return m
}

// home starts a host behind NAT, and connects it to some peers.
func (in *internet) home(outside string, peers ...*machine) *machine {
	m := in.machine("192.168.1.2", outside, nil)
	m.meet(peers...)
	return m
}

// meet connects to peers in turn, with time for a reservation at each.
func (m *machine) meet(peers ...*machine) {
	for _, p := range peers {
		if err := m.Connect(m.in.t.Context(), p.info()); err != nil {
			m.in.t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

// relay starts a relay, which is limited unless an option says otherwise.
func (in *internet) relay(ip string, key crypto.PrivKey, o ...relay.Option) *machine {
	m := in.machine(ip, ip, key)
	r, err := relay.New(m.Host, o...)
	if err != nil {
		in.t.Fatal(err)
	}
	in.t.Cleanup(func() { r.Close() })
	synctest.Wait() // until identify knows of the protocol
	return m
}

// crash stops a machine without a goodbye.
func (m *machine) crash() {
	m.change(func() { m.cut = true })
	m.stop()
}
