package lan

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// offeredMax bounds the addresses of a link, since a machine with containers may have dozens.
const offeredMax = 5

// rank orders addresses for a phone that lies beside this machine. A ticket has another order: its receiver may be
// anywhere, and tries all addresses.
type rank int

const (
	mainNetwork  rank = iota // has the default route
	otherNetwork             // such as a Wi-Fi while a VPN has the default route
	ownNetwork               // this machine seems to be its router, as for a hotspot
	unusual                  // IPv6, or self-assigned
	tunnel
	virtual // of containers and virtual machines
	unplugged
)

// An address is one of an interface.
type address struct {
	net.Interface
	net.IPNet
}

// ownIPs asks the system at each call, because a laptop changes its network.
func ownIPs() []net.IP {
	var all []address
	interfaces, _ := net.Interfaces() // without any, a link names loopback
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if subnet, ok := a.(*net.IPNet); ok {
				all = append(all, address{i, *subnet})
			}
		}
	}
	return choose(all, ticket.DefaultIPs())
}

// choose returns the best private addresses in order. defaults are the source addresses of the default routes.
func choose(all []address, defaults []net.IP) (ips []net.IP) {
	slices.SortStableFunc(all, func(a, b address) int { return cmp.Compare(a.rank(defaults), b.rank(defaults)) })
	for _, a := range all {
		needsZone := a.IP.To4() == nil && a.IP.IsLinkLocalUnicast() // which browsers do not accept
		if a.Flags&net.FlagUp != 0 && isPrivate(a.IP) && !a.IP.IsLoopback() && !needsZone {
			ips = append(ips, a.IP)
		}
	}
	return ips[:min(len(ips), offeredMax)]
}

func (a address) rank(defaults []net.IP) rank {
	ones, bits := a.Mask.Size()
	switch {
	case a.Flags&net.FlagRunning == 0:
		return unplugged
	case ones == bits, a.Flags&net.FlagPointToPoint != 0, len(a.HardwareAddr) == 0,
		a.isNamed("tun", "tap", "wg", "zt", "zerotier", "tailscale", "vpn", "openvpn"):
		return tunnel
	case a.IP.To4() != nil && slices.ContainsFunc(defaults, a.IP.Equal):
		return mainNetwork
	case a.isNamed("docker", "br-", "podman", "cni", "lxc", "lxd", "virbr", "vmnet", "vmware", "vbox", "virtualbox", "vethernet"):
		return virtual
	case a.IP.To4() == nil, a.IP.IsLinkLocalUnicast():
		return unusual
	case a.IP[len(a.IP)-1] == 1:
		return ownNetwork
	}
	return otherNetwork
}

func (a address) isNamed(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.ToLower(a.Name), p) })
}
