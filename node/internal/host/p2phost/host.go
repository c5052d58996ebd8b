package p2phost

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	webrtc "github.com/libp2p/go-libp2p/p2p/transport/webrtc"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/handshake"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

const (
	// quicDelay is the head start of TCP over QUIC on private addresses. TCP's first answer may wait in a slow line's queue.
	quicDelay = 750 * time.Millisecond
	// browserDelay is the head start of both over WebTransport and WebRTC there.
	browserDelay = time.Second
	// tcpDelay is the head start of QUIC over TCP on public ones. Kubo punches a hole only by the
	// transport that it has used with its relay, which is usually QUIC.
	tcpDelay = 2 * time.Second
)

// newHost makes the libp2p host from o and the node's own options. It maps no port on the router by itself: a node
// changes its network only as its owner asks.
func newHost(key crypto.PrivKey, o Options, own ...libp2p.Option) (host.Host, error) {
	opts := []libp2p.Option{
		libp2p.UserAgent("p2pnode"),
		libp2p.DisableMetrics(),
	}
	if len(o.PSK) > 0 {
		if len(o.PSK) != 32 {
			return nil, fmt.Errorf("create libp2p host: the pre-shared key has %d bytes, but must have 32", len(o.PSK))
		}
		opts = append(opts, libp2p.PrivateNetwork(pnet.PSK(o.PSK)))
	}
	opts = append(opts, o.Libp2p...)
	if o.NoNATTraversal {
		opts = append(opts, libp2p.DisableRelay())
	}

	route := proxyws.FromEnvironment(o.Logger)
	opts = append(opts, connections(o), identity(key), security, muxer, patch.AwaitNegotiation, smallPeerstore, patch.LimitDials)
	untimed := tcp.WithConnectionTimeout(0) // see patch.LimitDials
	overTCP, overQUIC := libp2p.Transport(tcp.NewTCPTransport, untimed), libp2p.Transport(libp2pquic.NewTransport, handshake.QUIC())
	if o.Multipath != nil {
		overTCP, overQUIC = libp2p.Transport(o.Multipath.TCP(), untimed), libp2p.Transport(o.Multipath.QUIC(), handshake.QUIC())
	}
	if len(o.PSK) > 0 {
		opts = append(opts, privateTransports(overTCP, route))
	}
	opts = append(opts, transports(overTCP, overQUIC, o.CertClock.transport(), route))
	opts = append(opts, own...)
	opts = append(opts, dialling(route), resolving(route))

	tries := [][]string{o.Listen}
	// Without addresses from the user, any free port will do if the default one is not wanted or cannot be had.
	if o.Listen == nil {
		tries = [][]string{defaultListen, anyPort}
		if !o.PreferDefaultPort {
			tries = [][]string{anyPort}
		}
	}

	var h host.Host
	var err error
	for _, addrs := range tries {
		if len(o.PSK) > 0 && o.Listen == nil {
			addrs = withoutQUIC(addrs)
		}
		h, err = listen(addrs, o, opts)
		if err == nil {
			return h, nil
		}
	}
	return nil, err
}

// The following options supply defaults: each does nothing if an earlier option has set the same field. They serve
// one host, which owns the objects that they make.

func identity(key crypto.PrivKey) libp2p.Option {
	return func(c *libp2p.Config) error {
		if c.PeerKey == nil {
			c.PeerKey = key
		}
		return nil
	}
}

// security selects libp2p's security transports, with a TLS that tolerates clock skew.
func security(c *libp2p.Config) error {
	if c.SecurityTransports != nil || c.Insecure {
		return nil
	}
	return c.Apply(libp2p.Security(libp2ptls.ID, handshake.New), libp2p.Security(noise.ID, noise.New))
}

// transports selects libp2p's transports, adapted to clock skew and proxies.
func transports(overTCP, overQUIC, overWebTransport libp2p.Option, route *proxyws.Route) libp2p.Option {
	return func(c *libp2p.Config) error {
		if c.Transports != nil || c.PSK != nil {
			return nil
		}
		return c.Apply(
			overTCP,
			overQUIC,
			libp2p.Transport(route.NewTransport),
			overWebTransport,
			libp2p.Transport(webrtc.New),
		)
	}
}

// privateTransports are those that can carry a pre-shared key. TCP is added even to transports of the caller's.
func privateTransports(overTCP libp2p.Option, route *proxyws.Route) libp2p.Option {
	return func(c *libp2p.Config) error {
		if c.Transports != nil {
			return c.Apply(overTCP)
		}
		return c.Apply(overTCP, libp2p.Transport(route.NewTransport))
	}
}

func withoutQUIC(addrs []string) []string {
	var kept []string
	for _, text := range addrs {
		if a, err := ma.NewMultiaddr(text); err == nil && maddr.IsQUIC(a) {
			continue
		}
		kept = append(kept, text)
	}
	return kept
}

// rankDials prefers TCP to QUIC on loopback and private addresses, where
// kernel TCP carries three times the bytes per processor second; elsewhere
// libp2p's own ranking holds (QUIC first: one round trip less, better through NATs).
// A browser address is not dialled beside QUIC on its port, and else comes last.
func rankDials(addrs []ma.Multiaddr) []network.AddrDelay {
	addrs = maddr.WithoutTwins(addrs)
	var private, public []ma.Multiaddr
	tcpFirst := false
	for _, a := range addrs {
		if manet.IsPrivateAddr(a) {
			private = append(private, a)
			tcpFirst = tcpFirst || (!maddr.IsQUIC(a) && !maddr.IsBrowser(a))
		} else {
			public = append(public, a)
		}
	}
	ranked := swarm.DefaultDialRanker(public)
	for i, d := range ranked {
		if d.Delay > 0 && !maddr.IsQUIC(d.Addr) && !maddr.IsRelayed(d.Addr) {
			ranked[i].Delay = max(d.Delay, tcpDelay)
		}
	}
	for _, a := range private {
		d := network.AddrDelay{Addr: a}
		switch {
		case maddr.IsBrowser(a) && len(ma.FilterAddrs(private, maddr.IsBrowser)) < len(private):
			d.Delay = browserDelay
		case maddr.IsQUIC(a) && tcpFirst:
			d.Delay = quicDelay
		}
		ranked = append(ranked, d)
	}
	return ranked
}
