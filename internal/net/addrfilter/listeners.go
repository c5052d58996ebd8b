package addrfilter

import (
	"fmt"
	"net/netip"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// A Conflict is a listener whose likely visitors a list of refused subnets keeps out.
type Conflict struct {
	Listener ma.Multiaddr
	Subnet   netip.Prefix
}

// String describes the conflict to an operator.
func (c Conflict) String() string {
	return fmt.Sprintf("the address filter %s blocks the listener %s: its visitors from that subnet are dropped, a reverse proxy too", c.Subnet, c.Listener)
}

// ConflictRemedy ends a Conflict.
const ConflictRemedy = "remove that subnet from the setting addr_filters, or listen on an address outside it"

// Conflicts returns the listeners that the list blocks. It omits browser listeners on QUIC's port, which share its fate.
func (l List) Conflicts(listeners []ma.Multiaddr) (conflicts []Conflict) {
	for _, a := range maddr.WithoutTwins(listeners) {
		for _, subnet := range l.Subnets {
			if blocks(subnet, a) {
				conflicts = append(conflicts, Conflict{a, subnet})
				break
			}
		}
	}
	return conflicts
}

// blocks reports whether a subnet holds a listener's likely visitors. Those of one address are its neighbours. Those of all
// interfaces may be anywhere, except that a WebSocket without TLS usually serves a reverse proxy on this machine.
func blocks(subnet netip.Prefix, listener ma.Multiaddr) bool {
	raw, _ := manet.ToIP(listener) // nil for that of relayed connections
	ip, _ := netip.AddrFromSlice(raw)
	ip = ip.Unmap()
	if !ip.IsUnspecified() {
		return subnet.Contains(ip)
	}

	loopback := netip.IPv6Loopback()
	if ip.Is4() {
		loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return subnet.Contains(loopback) && (subnet.Bits() == 0 || maddr.Has(listener, ma.P_WS))
}
