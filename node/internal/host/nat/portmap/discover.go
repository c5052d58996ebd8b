package portmap

import (
	"context"
	"iter"
	"net"
	"net/netip"

	"github.com/libp2p/go-netroute"
)

// Discover yields the gateways of this machine's network. NAT-PMP comes first: it answers at once, and always has leases.
func Discover(ctx context.Context) iter.Seq[Gateway] {
	return func(yield func(Gateway) bool) {
		routes, err := netroute.New()
		if err != nil {
			return
		}
		// Any address on the internet selects the default route; Linux refuses the question for 0.0.0.0. Nothing is sent there.
		_, router, _, err := routes.Route(net.IPv4(198, 51, 100, 1))
		if err != nil {
			return
		}
		if g := findPMP(ctx, router); g != nil && !yield(g) {
			return
		}
		ip, _ := netip.AddrFromSlice(router.To4()) // invalid on a point-to-point link
		group := netip.MustParseAddrPort(ssdpGroup)
		search{from: multicastIPs(), router: netip.AddrPortFrom(ip, group.Port()), group: group, wait: ssdpWait}.run(ctx, yield)
	}
}

// multicastIPs returns this machine's IPv4 addresses on the networks that SSDP can search.
func multicastIPs() (ips []net.IP) {
	list, _ := net.Interfaces() // without them nothing is found
	for _, i := range list {
		if i.Flags&(net.FlagUp|net.FlagMulticast|net.FlagLoopback) != net.FlagUp|net.FlagMulticast {
			continue
		}
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil {
				ips = append(ips, n.IP)
			}
		}
	}
	return ips
}
