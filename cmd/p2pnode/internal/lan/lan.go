// Package lan listens for the browsers of the local network, and finds the addresses at which they reach this machine.
//
// Invariant: no client with a public address is accepted.
package lan

import (
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

const (
	// offeredMax bounds the addresses of a link, since a machine with containers may have dozens.
	offeredMax = 5
	// idleMax frees the connections that browsers keep open.
	idleMax = 10 * time.Second
)

// Server returns a server of web links.
func Server(h http.Handler) *http.Server {
	server := gateway.Server(h)
	server.IdleTimeout = idleMax
	return server
}

// A Listener drops clients with public addresses.
type Listener struct{ net.Listener }

// Listen listens on a port, or on the next free one. nodeAddrs is the node's listen setting: all interfaces are used
// only if the node uses them.
func Listen(nodeAddrs []string, port int) (Listener, error) {
	l, err := gateway.Listen(net.JoinHostPort(bindIP(nodeAddrs).String(), strconv.Itoa(port)))
	return Listener{l}, err
}

// bindIP returns the unspecified address if the node listens on all interfaces, else one of the node's private
// addresses, else the loopback address.
func bindIP(nodeAddrs []string) net.IP {
	var allowed []net.IP
	for _, text := range nodeAddrs {
		if ip, err := manet.ToIP(ma.StringCast(text)); err == nil {
			allowed = append(allowed, ip)
		}
	}
	if len(nodeAddrs) == 0 || slices.ContainsFunc(allowed, net.IP.IsUnspecified) {
		return net.IPv4zero
	}
	for _, ip := range slices.Concat(ticket.LocalIPs(), allowed) {
		if ticket.IsPrivateIP(ip) && slices.ContainsFunc(allowed, ip.Equal) {
			return ip
		}
	}
	return loopback()
}

// Accept returns the next client with a private address.
func (l Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || ticket.IsPrivateIP(c.RemoteAddr().(*net.TCPAddr).IP) {
			return c, err
		}
		_ = c.Close()
	}
}

// Port returns the port in use.
func (l Listener) Port() int { return l.Addr().(*net.TCPAddr).Port }

// URLs returns the addresses that a path has at this moment, the most promising first. There is at least one.
func (l Listener) URLs(path string) (urls []string) {
	ips := []net.IP{l.Addr().(*net.TCPAddr).IP}
	if ips[0].IsUnspecified() {
		ips = ticket.LocalIPs()
	}
	if len(ips) == 0 {
		ips = append(ips, loopback())
	}
	for _, ip := range ips[:min(len(ips), offeredMax)] {
		urls = append(urls, "http://"+net.JoinHostPort(ip.String(), strconv.Itoa(l.Port()))+path)
	}
	return urls
}

func loopback() net.IP { return net.IPv4(127, 0, 0, 1) }
