package p2phost

import (
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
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
