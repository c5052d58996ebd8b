package addrbook

import (
	"net/netip"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Identities are free, but addresses in many subnets are not. No server is refused for its subnet
// while there is room, so an office or a carrier's NAT loses nothing.

// distinctMin is the ratio of subnets to servers below which servers are concentrated. A new node has met too few
// Sybils to reach a lower ratio.
const distinctMin = 0.75

// nat64 is the prefix 64:ff9b::/96.
const nat64 = "\x00\x64\xff\x9b\x00\x00\x00\x00\x00\x00\x00\x00"

// Subnet is a /16 of IPv4 or a /32 of IPv6, about the allocation of one internet provider. The zero value stands
// for a private address, which no stranger has: such peers are never grouped.
type Subnet = netip.Prefix

// SubnetOf returns the subnet of a connection's remote address. Addresses that peers claim prove nothing. Neither
// does a relay's, which any peer can use, so all indirect peers share one subnet.
func SubnetOf(remote ma.Multiaddr) Subnet {
	raw, err := manet.ToIP(remote)
	if err != nil || maddr.IsRelayed(remote) {
		return indirect()
	}
	if !manet.IsPublicAddr(remote) {
		return Subnet{}
	}
	ip, _ := netip.AddrFromSlice(raw)          // ToIP returns 4 or 16 bytes
	if strings.HasPrefix(string(raw), nat64) { // all of IPv4, as seen through NAT64
		ip = netip.AddrFrom4([4]byte(raw[12:]))
	}
	ip = ip.Unmap()
	if ip.Is4() {
		return netip.PrefixFrom(ip, 16).Masked()
	}
	return netip.PrefixFrom(ip, 32).Masked()
}

// indirect is the subnet of the peers behind relays and proxies.
func indirect() Subnet { return netip.PrefixFrom(netip.IPv4Unspecified(), 0) }

// count returns the number of servers in a subnet, and 0 for private addresses.
func (b *Book) count(at Subnet) int {
	if n := b.subnets[at]; n != nil && at.IsValid() {
		return *n
	}
	return 0
}

// Weight returns the factor by which BySubnet multiplies the distances of a subnet's servers.
func (b *Book) Weight(at Subnet) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(1, b.count(at))
}

// ClaimedWeight returns the largest weight of the direct addresses in a referral.
func (b *Book) ClaimedWeight(addrs []ma.Multiaddr) int {
	most := 1
	for _, a := range addrs {
		if at := SubnetOf(a); at != indirect() {
			most = max(most, b.Weight(at))
		}
	}
	return most
}

// Concentrated reports whether so many servers share subnets that a key's nearest may all be one
// operator's, although there are other operators.
func (b *Book) Concentrated() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	operators := len(b.subnets)
	if private := b.subnets[Subnet{}]; private != nil {
		operators += *private - 1
	}
	return operators > 1 && float64(operators) < distinctMin*float64(len(b.entries))
}
