package dht

import (
	"slices"

	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// The bootstrappers that kad-dht knows under the first name are run under the second.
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
