package dht

import (
	"context"
	"maps"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// localIPs is where a machine is: its addresses but for loopback, as text.
type localIPs map[string]struct{}

// currentIPs is the site of now; nil if it cannot be known.
func currentIPs() localIPs {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	p := make(localIPs)
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok && !ip.IP.IsLoopback() {
			p[ip.IP.String()] = struct{}{}
		}
	}
	return p
}

// awaitChange waits until the machine is elsewhere, or ctx ends, or it is time to try again, if it does not go on for ever.
func (s localIPs) awaitChange(ctx context.Context, again time.Duration, forever bool) (now localIPs, moved bool) {
	look := time.NewTicker(addrPollPeriod)
	defer look.Stop()
	retry := time.NewTimer(again)
	defer retry.Stop()
	if forever {
		retry.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return s, false
		case <-retry.C:
			return s, false
		case <-look.C:
			if now := currentIPs(); now != nil && !maps.Equal(now, s) {
				return now, true
			}
		}
	}
}

// closeStale closes the connections that began at an address which the machine had before and has no more. Nothing
// would tell for a long time that they are dead, and meanwhile no others would take their place.
func (s localIPs) closeStale(h host.Host, before localIPs) {
	lost4, lost6 := false, false
	for text := range before {
		if _, still := s[text]; !still {
			is4 := net.ParseIP(text).To4() != nil
			lost4, lost6 = lost4 || is4, lost6 || !is4
		}
	}
	for _, c := range h.Network().Conns() {
		if s.isStale(c.LocalMultiaddr(), c.RemoteMultiaddr(), lost4, lost6) {
			go c.Close() // which waits for the other side
		}
	}
}

// isStale tells whether a connection has stayed behind when addresses of IPv4, or IPv6, were lost. One by QUIC
// does not know its own; it finds another way over the internet, but not to the neighbours of before.
func (s localIPs) isStale(local, remote ma.Multiaddr, lost4, lost6 bool) bool {
	ip, err := manet.ToIP(local)
	switch {
	case err != nil || ip.IsLoopback() || manet.IsIPLoopback(remote):
		return false
	case !ip.IsUnspecified():
		_, still := s[ip.String()]
		return !still
	case !manet.IsPrivateAddr(remote):
		return false
	case ip.To4() != nil:
		return lost4
	}
	return lost6
}
