package p2phost

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

// ErrPortTaken means that another program listens on a port that the node was configured to use.
var ErrPortTaken = errors.New("port is taken by another program")

// errNoAddress means that the machine has none of the configured listen addresses.
var errNoAddress = errors.New("no network interface has any of these addresses")

// DefaultPort is the port of a node with a repo, unless another program has it.
const DefaultPort = "4101"

// defaultListen is tried first; anyPort if one of its ports is taken.
var (
	defaultListen = []string{
		"/ip4/0.0.0.0/tcp/" + DefaultPort, "/ip4/0.0.0.0/udp/" + DefaultPort + "/quic-v1",
		"/ip6/::/tcp/" + DefaultPort, "/ip6/::/udp/" + DefaultPort + "/quic-v1",
	}
	anyPort = []string{
		"/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/udp/0/quic-v1",
		"/ip6/::/tcp/0", "/ip6/::/udp/0/quic-v1",
	}
)

// listen makes a host that listens on every one of addrs, or none: a port that
// is taken must not silently cost a transport.
func listen(addrs []string, o Options, opts []libp2p.Option) (host.Host, error) {
	list, err := parseListen(addrs)
	if err != nil {
		return nil, err
	}
	shareTCP, err := planPorts(list, len(o.PSK) > 0)
	if err != nil {
		return nil, err
	}

	first := []libp2p.Option{listenLater}
	if shareTCP {
		first = append(first, libp2p.ShareTCPListener())
	}
	h, err := libp2p.New(append(first, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("create libp2p host: %w", err)
	}

	err = listenAll(h, list, shareTCP)
	if err == nil && !o.NoBrowsers {
		err = listenForBrowsers(h)
	}
	if err != nil {
		h.Close()
		return nil, cmp.Or(checkTransports(list, len(o.PSK) > 0), err)
	}
	return h, nil
}

// listenLater makes a host start without listeners. NoListenAddrs alone would disable relays as well.
func listenLater(c *libp2p.Config) error {
	err := c.Apply(libp2p.NoListenAddrs)
	c.RelayCustom = false
	return err
}

// listenAll makes h listen on each of addrs. Only an optional address may fail, and not because its port is taken; nor
// may all of them.
func listenAll(h host.Host, addrs []ma.Multiaddr, shareTCP bool) error {
	claims, err := claimAll(h, addrs, shareTCP)
	defer claims.release()
	if err != nil {
		return err
	}
	var missing []error
	for _, a := range addrs {
		switch err := patch.Listen(h, a); {
		case err == nil:
		case optional(a) && !errno.Is(err, errno.AddrInUse):
			missing = append(missing, err)
		default:
			return listenError(a, err)
		}
	}
	if len(missing) > 0 && len(missing) == len(addrs) {
		return fmt.Errorf("listen on %s: %w: %w", addrs, errNoAddress, missing[0])
	}
	return nil
}

// listenError is the error of an address that cannot be listened on.
func listenError(a ma.Multiaddr, err error) error {
	if errno.Is(err, errno.AddrInUse) {
		return fmt.Errorf("listen on %s: %w", a, ErrPortTaken)
	}
	return fmt.Errorf("listen on %s: %w", a, err)
}

// optional reports whether listening on addr may fail: machines without IPv6 are common.
func optional(addr ma.Multiaddr) bool {
	v, err := addr.ValueForProtocol(ma.P_IP6)
	return err == nil && v == "::"
}

// claims are TCP ports that no other program has. libp2p listens with SO_REUSEPORT, so that it can dial from the
// same port, as NAT traversal needs. But a second program could then bind the port too and get some of the first
// one's connections, and neither would see an error.
type claims []net.Listener

// claimAll claims the ports of addrs that h will share, until it has them.
func claimAll(h host.Host, addrs []ma.Multiaddr, shareTCP bool) (claims, error) {
	addrs = slices.Clone(addrs)
	for i, a := range addrs {
		if shareTCP && proxyws.IsWebSocket(a) { // the shared listener opens every port as TCP does
			addrs[i] = a[:min(len(a), 2)]
		}
	}

	// A claim on the unspecified address covers all others of its port.
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return rank(a) - rank(b) })

	var held claims
	whole := make(map[string]bool) // networks and ports
	for _, a := range addrs {
		network, addr, ok := sharedAddr(h, a)
		if !ok || addr.Port == 0 || whole[fmt.Sprint(network, addr.Port)] || whole[network+addr.String()] {
			continue
		}
		l, err := claim(network, addr.String())
		if errno.Is(err, errno.AddrInUse) {
			return held, listenError(a, err)
		}
		if err != nil {
			continue // libp2p reports the error when it listens
		}
		held = append(held, l)
		whole[network+addr.String()] = true
		if addr.IP.IsUnspecified() {
			whole[fmt.Sprint(network, addr.Port)] = true
		}
	}
	return held, nil
}

func (c claims) release() {
	for _, l := range c {
		l.Close() // nothing was accepted
	}
}

// rank puts unspecified addresses first.
func rank(a ma.Multiaddr) int {
	if manet.IsIPUnspecified(a) {
		return 0
	}
	return 1
}

// sharedAddr returns where a host will listen for a. ok is false unless it will share the port.
func sharedAddr(h host.Host, a ma.Multiaddr) (network string, addr *net.TCPAddr, ok bool) {
	if t, ok := patch.Transport(h, a).(*tcp.TcpTransport); !ok || !t.UseReuseport() {
		return "", nil, false
	}
	at, err := manet.ToNetAddr(a)
	if err != nil {
		return "", nil, false
	}
	network, _, err = manet.DialArgs(a)
	addr, ok = at.(*net.TCPAddr)
	return network, addr, ok && err == nil
}
