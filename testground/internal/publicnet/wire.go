package publicnet

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

const (
	// port is that of every host, for both transports. The fabric has only TCP addresses, so QUIC takes the next port there.
	port = 4001
	// quicHandshakeMax is quic-go's timeout for a handshake without an answer.
	quicHandshakeMax = 5 * time.Second
)

// addrsAt returns a host's TCP and QUIC address.
func addrsAt(ip netip.Addr) []ma.Multiaddr {
	host := "/ip6/" + ip.String()
	if ip.Is4() {
		host = "/ip4/" + ip.String()
	}
	return []ma.Multiaddr{ma.StringCast(fmt.Sprint(host, "/tcp/", port)), ma.StringCast(fmt.Sprint(host, "/udp/", port, "/quic-v1"))}
}

func isQUIC(a ma.Multiaddr) bool { return len(a) == 3 && a[2].Code() == ma.P_QUIC_V1 }
func isTCP(a ma.Multiaddr) bool  { return len(a) == 2 && a[1].Code() == ma.P_TCP }

// onFabric returns the fabric's address for the transport of a at an IP address.
func onFabric(ip netip.Addr, a ma.Multiaddr) ma.Multiaddr {
	return ma.StringCast(fmt.Sprintf("/ip4/%s/tcp/%d", ip, fabricPort(port, a)))
}

// fabricPort returns the fabric's port for a port of the transport of a.
func fabricPort(number uint16, a ma.Multiaddr) uint16 {
	if isQUIC(a) {
		return number + 1
	}
	return number
}

// wire is a libp2p transport that shows the fabric's connections as TCP and QUIC, behind a peer's Access.
type wire struct {
	*fabric.Transport
	access *Access
}

func (w *wire) Protocols() []int            { return []int{ma.P_TCP, ma.P_QUIC_V1} }
func (w *wire) CanDial(a ma.Multiaddr) bool { return isQUIC(a) || isTCP(a) }

// DialWithUpdates makes a node give a silent TCP address as little time as on real sockets.
func (w *wire) DialWithUpdates(ctx context.Context, to ma.Multiaddr, p peer.ID, _ chan<- transport.DialUpdate) (transport.CapableConn, error) {
	return w.Dial(ctx, to, p)
}

func (w *wire) Dial(ctx context.Context, to ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	ip, err := netip.ParseAddr(to[0].Value())
	if err != nil || !ip.Is4() {
		return nil, &os.SyscallError{Syscall: "connect", Err: syscall.ENETUNREACH}
	}
	if isQUIC(to) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quicHandshakeMax)
		defer cancel()
	}
	if err := w.access.awaitPath(ctx, ip, to); err != nil {
		return nil, err
	}
	c, err := w.Transport.Dial(ctx, onFabric(ip, to), p)
	if err != nil {
		return nil, err
	}
	return &wireConn{c, w, slices.Concat(w.access.Listen()[0][:1], to[1:]), to}, nil
}

func (w *wire) Listen(at ma.Multiaddr) (transport.Listener, error) {
	l, err := w.Transport.Listen(onFabric(w.access.public, at))
	if err != nil {
		return nil, err
	}
	return &wireListener{l, w, at}, nil
}

type wireListener struct {
	transport.Listener
	wire *wire
	at   ma.Multiaddr
}

func (l *wireListener) Multiaddr() ma.Multiaddr { return l.at }

func (l *wireListener) Accept() (transport.CapableConn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &wireConn{c, l.wire, l.at, slices.Concat(c.RemoteMultiaddr()[:1], l.at[1:])}, nil
}

type wireConn struct {
	transport.CapableConn
	wire          *wire
	local, remote ma.Multiaddr
}

func (c *wireConn) LocalMultiaddr() ma.Multiaddr   { return c.local }
func (c *wireConn) RemoteMultiaddr() ma.Multiaddr  { return c.remote }
func (c *wireConn) Transport() transport.Transport { return c.wire }
