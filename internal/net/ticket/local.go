package ticket

import (
	"cmp"
	"net"
	"slices"
	"strings"

	manet "github.com/multiformats/go-multiaddr/net"
)

// nearness orders this machine's addresses for a device that lies beside it.
type nearness int

const (
	mainNetwork   nearness = iota // has the default route
	secondNetwork                 // such as a Wi-Fi while a VPN has the default route
	ownNetwork                    // this machine seems to be its router, as for a hotspot
	unusual                       // IPv6, or self-assigned
	tunnel
	virtual // of containers and virtual machines
	unplugged
)

// A localAddr is an address of an interface.
type localAddr struct {
	net.Interface
	net.IPNet
}

// LocalIPs returns the private addresses of this machine, the best first for a device beside it. It asks the system at
// each call, because a laptop changes its network.
func LocalIPs() []net.IP {
	var all []localAddr
	interfaces, _ := net.Interfaces() // without any, there is no address
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if subnet, ok := a.(*net.IPNet); ok {
				all = append(all, localAddr{i, *subnet})
			}
		}
	}
	return sortLocal(all, DefaultIPs())
}

// sortLocal returns the private addresses in order. defaults are the source addresses of the default routes.
func sortLocal(all []localAddr, defaults []net.IP) (ips []net.IP) {
	slices.SortStableFunc(all, func(a, b localAddr) int { return cmp.Compare(a.nearness(defaults), b.nearness(defaults)) })
	for _, a := range all {
		needsZone := a.IP.To4() == nil && a.IP.IsLinkLocalUnicast() // which browsers do not accept
		if a.Flags&net.FlagUp != 0 && IsPrivateIP(a.IP) && !a.IP.IsLoopback() && !needsZone {
			ips = append(ips, a.IP)
		}
	}
	return ips
}

func (a localAddr) nearness(defaults []net.IP) nearness {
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
	return secondNetwork
}

func (a localAddr) isNamed(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.ToLower(a.Name), p) })
}

// IsPrivateIP reports whether an address is one of a private network, or of loopback.
func IsPrivateIP(ip net.IP) bool {
	a, err := manet.FromIP(ip)
	return err == nil && manet.IsPrivateAddr(a)
}
