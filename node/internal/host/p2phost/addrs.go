package p2phost

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
)

// ErrAddress means an address without a peer ID, or one that is no multiaddr.
var ErrAddress = errors.New("not a multiaddr with /p2p/ID")

// ParseAddr reads a multiaddr with /p2p/ID. The error is ErrAddress.
func ParseAddr(text string) (peer.AddrInfo, error) {
	ai, err := peer.AddrInfoFromString(text)
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("parse address %q: %w: %w", text, ErrAddress, err)
	}
	return *ai, nil
}

// ParseAddrs reads multiaddrs with /p2p/ID, and merges those of one peer.
func ParseAddrs(texts []string) ([]peer.AddrInfo, error) {
	var list []peer.AddrInfo
	for _, text := range texts {
		ai, err := ParseAddr(text)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(list, func(x peer.AddrInfo) bool { return x.ID == ai.ID })
		if i < 0 {
			list = append(list, ai)
		} else {
			list[i].Addrs = append(list[i].Addrs, ai.Addrs...)
		}
	}
	return list, nil
}

// Limits of the answer to a /dnsaddr: libp2p's depth of names that refer to names, and addresses.
const dnsaddrDepthMax, dnsaddrAddrsMax = 4, 100

// ResolveAddr is ParseAddr for an address that may also be a /dnsaddr without a peer ID, which stands for the peers in
// its TXT records. It returns at least one peer.
func ResolveAddr(ctx context.Context, dns *madns.Resolver, text string) ([]peer.AddrInfo, error) {
	ai, parseErr := ParseAddr(text)
	if parseErr == nil {
		return []peer.AddrInfo{ai}, nil
	}
	name, err := ma.NewMultiaddr(text)
	if err != nil || len(name) == 0 || name[0].Code() != ma.P_DNSADDR {
		return nil, parseErr
	}

	addrs, err := swarm.ResolverFromMaDNS{Resolver: dns}.ResolveDNSAddr(ctx, "", name, dnsaddrDepthMax, dnsaddrAddrsMax)
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", text, err)
	}
	var texts []string
	for _, a := range addrs {
		if _, id := peer.SplitAddr(a); id != "" {
			texts = append(texts, a.String())
		}
	}
	if len(texts) == 0 {
		return nil, fmt.Errorf("resolve %s: no TXT record of _dnsaddr.%s names a peer", text, name[0].Value())
	}
	return ParseAddrs(texts)
}
