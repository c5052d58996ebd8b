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

// localIPs is the set of a machine's IP addresses as text, without loopback.
type localIPs map[string]struct{}

// currentIPs returns the machine's addresses, or nil if they cannot be read.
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

// awaitChange waits until the machine's addresses differ from s or ctx ends. Unless forever is set, it also returns
// after the duration again.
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

// closeStale closes the connections from addresses that are in before but not in s. They would look alive for a
// long time, and meanwhile no new connection would replace them.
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
			go c.Close() // Close waits for the other side
		}
	}
}

// isStale reports whether a connection died with the lost IPv4 or IPv6 addresses. A QUIC connection does not know
// its local address. It migrates if the peer is on the internet, but cannot reach a peer on the old LAN.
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
