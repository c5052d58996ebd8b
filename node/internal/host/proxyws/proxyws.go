// Package proxyws is libp2p's WebSocket transport for networks whose only exit is a proxy.
//
// libp2p's own dialer ignores HTTPS_PROXY for /ws addresses, needs DNS to find the peer, sends LAN peers
// to the proxy, and reports the proxy's address as the peer's. Listening is left to libp2p.
//
// Invariant: no loopback or LAN address is dialled through a proxy, and no error holds its credentials.
package proxyws

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"

	gorilla "github.com/gorilla/websocket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/tcpreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Transport dials WebSocket addresses, through a proxy where its Route says so.
type Transport struct {
	*websocket.WebsocketTransport
	route     *Route
	upgrader  transport.Upgrader
	resources network.ResourceManager
}

// NewTransport is a constructor for libp2p.Transport.
func (r *Route) NewTransport(u transport.Upgrader, resources network.ResourceManager, shared *tcpreuse.ConnMgr) (*Transport, error) {
	inner, err := websocket.New(u, resources, shared)
	if err != nil {
		return nil, fmt.Errorf("make WebSocket transport: %w", err)
	}
	return &Transport{WebsocketTransport: inner, route: r, upgrader: u, resources: resources}, nil
}

// SkipResolve implements transport.SkipResolver. A name is left for the proxy to resolve, and for
// NO_PROXY to match, unless it leads to the LAN.
func (t *Transport) SkipResolve(ctx context.Context, a ma.Multiaddr) bool {
	to, err := parseTarget(a)
	return err == nil && t.route.HasProxy() && to.ip == nil && !t.route.resolvesToLAN(ctx, a)
}

// Dial implements transport.Transport.
func (t *Transport) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	scope, err := t.resources.OpenConnection(network.DirOutbound, true, a)
	if err != nil {
		return nil, err
	}
	raw, err := t.route.dial(ctx, a)
	if err != nil {
		scope.Done()
		return nil, err
	}
	c, err := t.upgrader.Upgrade(ctx, t, raw, network.DirOutbound, p, scope)
	if err != nil {
		scope.Done()
		return nil, err
	}
	return upgraded{c}, nil
}

type upgraded struct{ transport.CapableConn }

func (c upgraded) ConnState() network.ConnectionState {
	s := c.CapableConn.ConnState()
	s.Transport = "websocket"
	return s
}

// IsWebSocket reports whether an address, or that of its relay, is one of WebSocket.
func IsWebSocket(a ma.Multiaddr) bool { return maddr.Has(a, ma.P_WS) || maddr.Has(a, ma.P_WSS) }

// target is a WebSocket multiaddr taken apart.
type target struct {
	network, addr string // for a direct dial
	ip            net.IP // nil if addr holds a name
	authority     string // host:port for the proxy, TLS and the Host header
	secure        bool
}

func parseTarget(a ma.Multiaddr) (target, error) {
	if len(a) < 3 || !IsWebSocket(a) {
		return target{}, fmt.Errorf("dial %s: not a WebSocket address", a)
	}
	network, addr, err := manet.DialArgs(a[:2])
	if err != nil {
		return target{}, fmt.Errorf("dial %s: %w", a, err)
	}
	sni, _ := a.ValueForProtocol(ma.P_SNI) // "" if there is none
	return target{
		network: network, addr: addr, ip: net.ParseIP(a[0].Value()),
		authority: net.JoinHostPort(cmp.Or(sni, a[0].Value()), a[1].Value()),
		secure:    maddr.Has(a, ma.P_TLS) || maddr.Has(a, ma.P_WSS),
	}, nil
}

// dial opens the WebSocket of a.
func (r *Route) dial(ctx context.Context, a ma.Multiaddr) (manet.Conn, error) {
	to, err := parseTarget(a)
	if err != nil {
		return nil, err
	}

	// Until detach is called, the end of ctx closes the connection. detach returns false if that has happened.
	detach := func() bool { return true }
	d := gorilla.Dialer{
		TLSClientConfig: &tls.Config{RootCAs: r.roots},
		NetDialContext: func(context.Context, string, string) (net.Conn, error) {
			c, err := r.connect(ctx, to)
			if err == nil { // gorilla heeds a deadline, but no cancellation
				detach = context.AfterFunc(ctx, func() { c.Close() })
			}
			return c, err
		},
	}

	u := url.URL{Scheme: "ws", Host: to.authority}
	if to.secure {
		u.Scheme = "wss"
	}
	ws, response, err := d.DialContext(ctx, u.String(), nil)
	switch {
	case !detach():
		return nil, fmt.Errorf("open %s: %w", &u, ctx.Err())
	case err != nil && response != nil:
		return nil, fmt.Errorf("open %s: the server answers %q instead of upgrading to WebSocket", &u, response.Status)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", &u, err)
	}

	local, err := manet.FromNetAddr(websocket.NewAddrWithScheme(ws.LocalAddr().String(), to.secure))
	if err != nil {
		ws.Close()
		return nil, fmt.Errorf("open %s: %w", &u, err)
	}
	return conn{&websocket.Conn{Conn: ws, DefaultMessageType: gorilla.BinaryMessage}, local, a}, nil
}

// conn is libp2p's byte stream over a WebSocket. It replaces the methods that need libp2p's own constructor.
type conn struct {
	*websocket.Conn
	local, remote ma.Multiaddr
}

func (c conn) LocalMultiaddr() ma.Multiaddr  { return c.local }
func (c conn) RemoteMultiaddr() ma.Multiaddr { return c.remote }

// Close sends no close frame: the stream multiplexer above has its own.
func (c conn) Close() error { return c.Conn.Conn.Close() }
