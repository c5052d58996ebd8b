// Package addrfilter matches multiaddrs against an operator's list of subnets and addresses. A node uses one list to
// refuse connections, and another to keep addresses of its own from peers.
package addrfilter

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// A List holds subnets and whole multiaddrs. The zero value matches nothing.
type List struct {
	Subnets []netip.Prefix
	Addrs   []ma.Multiaddr
}

// Parse reads entries that are subnets, as for ParseSubnet, or multiaddrs.
func Parse(entries []string) (List, error) {
	var l List
	for _, text := range entries {
		if subnet, err := ParseSubnet(text); err == nil {
			l.Subnets = append(l.Subnets, subnet)
			continue
		}
		a, err := ma.NewMultiaddr(text)
		if err != nil || maddr.Has(a, ma.P_IPCIDR) {
			return List{}, fmt.Errorf("%q is neither a subnet, such as 10.0.0.0/8, nor a multiaddr", text)
		}
		transport, _ := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_P2P })
		l.Addrs = append(l.Addrs, maddr.WithoutCerts(transport)) // "p2pnode id" prints addresses with the peer ID
	}
	return l, nil
}

// ParseSubnet reads 10.0.0.0/8, or /ip4/10.0.0.0/ipcidr/8 as Kubo writes it. An address alone is a subnet without others.
func ParseSubnet(text string) (netip.Prefix, error) {
	cidr := strings.NewReplacer("/ip4/", "", "/ip6/", "", "/ipcidr/", "/").Replace(text)
	if ip, err := netip.ParseAddr(cidr); err == nil {
		return netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()), nil
	}
	subnet, err := netip.ParsePrefix(cidr)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%q is not a subnet, such as 10.0.0.0/8", text)
	}
	return subnet.Masked(), nil
}

// IsEmpty reports whether the list has no entry.
func (l List) IsEmpty() bool { return len(l.Subnets) == 0 && len(l.Addrs) == 0 }

// HasIP reports whether an IP address lies in one of the subnets.
func (l List) HasIP(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(l.Subnets, func(subnet netip.Prefix) bool { return subnet.Contains(ip) })
}

// Has reports whether an address is listed, or lies in one of the subnets. A relayed address never does: its IP
// address is that of the relay, whose own connection is filtered. A browser address is also listed by QUIC on its port,
// and whatever its certificates.
func (l List) Has(a ma.Multiaddr) bool {
	if l.IsEmpty() || maddr.IsRelayed(a) {
		return false
	}
	raw, _ := manet.ToIP(a) // nil for a name
	ip, _ := netip.AddrFromSlice(raw)
	return l.HasIP(ip) || ma.Contains(l.Addrs, maddr.WithoutCerts(a)) || (maddr.IsBrowser(a) && ma.Contains(l.Addrs, maddr.Twin(a)))
}

// Omit returns the addresses that the list does not have.
func (l List) Omit(addrs []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), l.Has)
}
