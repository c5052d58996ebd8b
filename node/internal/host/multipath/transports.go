package multipath

import (
	"context"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/transport"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/p2p/transport/tcpreuse"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// TCP returns a constructor of libp2p's TCP transport, for libp2p.Transport. connstats can read its sockets, and set their
// congestion control.
func (s *Service) TCP() any {
	return func(u transport.Upgrader, resources network.ResourceManager, shared *tcpreuse.ConnMgr, opts ...tcp.Option) (*tcp.TcpTransport, error) {
		return tcp.NewTCPTransport(upgrader{u, s}, resources, shared, opts...)
	}
}

// QUIC returns a constructor of libp2p's QUIC transport, for libp2p.Transport. A precise type would have every package
// that can reach a Service compile quic-go's generic types again.
func (s *Service) QUIC() any {
	return func(key crypto.PrivKey, conns *quicreuse.ConnManager, psk pnet.PSK, gater connmgr.ConnectionGater,
		resources network.ResourceManager, opts ...libp2pquic.Option) (transport.Transport, error) {
		t, err := libp2pquic.NewTransport(key, conns, psk, gater, resources, opts...)
		if err != nil {
			return nil, err
		}
		return quicTransport{t.(orderedTransport), s}, nil
	}
}

// orderedTransport has the optional methods of libp2p's QUIC transport.
type orderedTransport interface {
	transport.Transport
	io.Closer
	ListenOrder() int
}

type quicTransport struct {
	orderedTransport
	service *Service
}

func (t quicTransport) Listen(a ma.Multiaddr) (transport.Listener, error) {
	l, err := t.orderedTransport.Listen(a)
	if err != nil {
		return nil, err
	}
	return t.service.withLanes(l), nil
}

// upgrader sees each TCP connection before and after libp2p's handshake, which hides the socket.
type upgrader struct {
	transport.Upgrader
	service *Service
}

func (u upgrader) Upgrade(ctx context.Context, t transport.Transport, raw manet.Conn, dir network.Direction, p peer.ID,
	scope network.ConnManagementScope) (transport.CapableConn, error) {
	socket := connstats.NewSocket(raw)
	c, err := u.Upgrader.Upgrade(ctx, t, raw, dir, p, scope)
	if err != nil {
		return nil, err
	}
	return tcpConn{c, socket}, nil
}

func (u upgrader) UpgradeGatedMaListener(t transport.Transport, l transport.GatedMaListener) transport.Listener {
	raw := &rawListener{GatedMaListener: l}
	return u.service.withLanes(tcpListener{u.Upgrader.UpgradeGatedMaListener(t, raw), raw})
}

func isLoopback(c network.ConnMultiaddrs) bool { return manet.IsIPLoopback(c.RemoteMultiaddr()) }

// tcpConn is a connection that offers its socket.
type tcpConn struct {
	transport.CapableConn
	socket *connstats.Socket
}

func (c tcpConn) As(target any) bool {
	if socket, ok := target.(*connstats.TCP); ok && c.socket != nil {
		*socket = c.socket
		return true
	}
	return c.CapableConn.As(target)
}

// rawListener keeps the sockets of accepted connections until their handshakes end.
type rawListener struct {
	transport.GatedMaListener
	sockets sync.Map // by endsOf
}

func endsOf(c network.ConnMultiaddrs) string {
	return c.LocalMultiaddr().String() + c.RemoteMultiaddr().String()
}

func (l *rawListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	raw, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}
	ends, socket := endsOf(raw), connstats.NewSocket(raw)
	l.sockets.Store(ends, socket)
	return &rawConn{raw, func() { l.sockets.CompareAndDelete(ends, socket) }}, scope, nil
}

type rawConn struct {
	manet.Conn
	forget func()
}

func (c *rawConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

type tcpListener struct {
	transport.Listener
	raw *rawListener
}

func (l tcpListener) Accept() (transport.CapableConn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	kept, _ := l.raw.sockets.LoadAndDelete(endsOf(c))
	socket, _ := kept.(*connstats.Socket) // nil if the connection has closed already
	return tcpConn{c, socket}, nil
}
