package dht

import (
	"fmt"
	"slices"
	"strings"

	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p-kad-dht/amino"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// The predefined network names.
const (
	// NetworkDefault is used when no network is named.
	NetworkDefault = "p2pnode"
	// NetworkPublic is the public IPFS DHT, with its own rules and bootstrappers.
	NetworkPublic = "ipfs"
)

// networkNameSizeMax is the longest network name in bytes: it has to fit into a
// DNS label together with the "_p2pnode-" of multicast DNS.
const networkNameSizeMax = 32

// NameError describes an invalid network name.
type NameError struct {
	Name string
	What string // the reason
}

func (e *NameError) Error() string {
	return fmt.Sprintf("network name %q: %s", e.Name, e.What)
}

// networkName is a validated network name.
type networkName string

// networkLAN is the LAN DHT of the public network. No user can name it.
const networkLAN networkName = "ipfs/lan"

// parseNetwork checks a name. Names become protocol IDs and DNS labels, so they
// are lower-case letters, digits and inner hyphens.
func parseNetwork(name string) (networkName, error) {
	if name == "" {
		return NetworkDefault, nil
	}
	if len(name) > networkNameSizeMax {
		return "", &NameError{name, fmt.Sprintf("longer than %d bytes", networkNameSizeMax)}
	}
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return "", &NameError{name, "only a–z, 0–9 and hyphens are allowed"}
		}
	}
	if strings.HasPrefix(name, "-") || strings.HasSuffix(name, "-") {
		return "", &NameError{name, "begins or ends with a hyphen"}
	}
	return networkName(name), nil
}

func (n networkName) public() bool { return n == NetworkPublic }

// ipfs reports whether n is one of the IPFS network's two DHTs, in which a node behaves as Kubo does.
func (n networkName) ipfs() bool { return n.public() || n == networkLAN }

// prefix goes before every protocol of the network's DHT, so that peers of
// different networks never enter each other's routing tables.
func (n networkName) prefix() protocol.ID {
	switch n {
	case NetworkPublic:
		return amino.ProtocolPrefix
	case networkLAN:
		return amino.ProtocolPrefix + "/lan"
	case NetworkDefault:
		return "/p2pnode"
	default:
		return protocol.ID("/p2pnode/" + n)
	}
}

// protocol returns the protocol ID of the network's DHT.
func (n networkName) protocol() protocol.ID { return n.prefix() + "/kad/1.0.0" }

// serviceNames returns the network's mDNS service names. In the public network the second one finds Kubo.
func (n networkName) serviceNames() []string {
	switch n {
	case NetworkDefault:
		return []string{"_p2pnode._udp"}
	case NetworkPublic:
		return []string{"_p2pnode-ipfs._udp", "_p2p._udp"}
	}
	return []string{"_p2pnode-" + string(n) + "._udp"}
}

// bootstrap returns the network's default bootstrap peers.
func (n networkName) bootstrap() []peer.AddrInfo {
	if n.public() {
		return PublicBootstrappers()
	}
	return nil
}

// rules returns the kad-dht options in which the networks differ.
//
// Outside the public network a node is a server unless it is known to be unreachable. ModeAuto would make every
// node a client until AutoNAT has seen a public address, which on a LAN is never. In the LAN DHT every node is a
// server, as in Kubo: reachability from the internet does not matter.
//
// The IP diversity filter groups IPv4 peers by /16. On loopback or a LAN one group holds all peers, which would cap
// the routing table at three. So that filter is for the public network only, as are the filters that refuse private
// addresses (see mayAsk).
func (n networkName) rules(h host.Host) []kad.Option {
	if n == networkLAN {
		return []kad.Option{kad.ProtocolPrefix(n.prefix()), kad.Mode(kad.ModeServer)}
	}
	if !n.public() {
		return []kad.Option{kad.ProtocolPrefix(n.prefix()), kad.Mode(kad.ModeAutoServer)}
	}
	return []kad.Option{
		kad.ProtocolPrefix(n.prefix()),
		kad.Mode(kad.ModeAuto),
		kad.RoutingTablePeerDiversityFilter(kad.NewRTPeerDiversityFilter(
			savedAddrHost{h}, amino.DefaultMaxPeersPerIPGroupPerCpl, amino.DefaultMaxPeersPerIPGroup)),
		kad.AddressFilter(func(addrs []ma.Multiaddr) []ma.Multiaddr {
			return ma.FilterAddrs(addrs, manet.IsPublicAddr)
		}),
	}
}

// The bootstrappers that kad-dht lists under the first DNS name are operated under the second.
const (
	bootstrapName    = "/dnsaddr/bootstrap.libp2p.io"
	bootstrapNameNew = "/dnsaddr/bootstrap.ipni.io"
)

// PublicBootstrappers returns the built-in bootstrap peers of the public IPFS network.
func PublicBootstrappers() []peer.AddrInfo {
	peers := kad.GetDefaultBootstrapPeerAddrInfos()
	for i, p := range peers {
		if slices.ContainsFunc(p.Addrs, ma.StringCast(bootstrapName).Equal) {
			peers[i].Addrs = append(p.Addrs, ma.StringCast(bootstrapNameNew))
		}
	}
	return peers
}
