package roster

import (
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Peer returns the peer with a device's key.
func Peer(device commit.Author) peer.ID {
	key, _ := crypto.UnmarshalEd25519PublicKey(device[:]) // any 32 bytes make a key, and any key an ID
	p, _ := peer.IDFromPublicKey(key)
	return p
}

// Device is the key in a peer's ID.
func Device(p peer.ID) (a commit.Author, err error) {
	key, err := p.ExtractPublicKey()
	if err != nil {
		return a, fmt.Errorf("read key of peer %s: %w", p, err)
	}
	raw, err := key.Raw()
	if err != nil || len(raw) != len(a) {
		return a, fmt.Errorf("read key of peer %s: not an Ed25519 key", p)
	}
	return commit.Author(raw), nil
}

// AddrInfo returns a device as a peer, without the addresses that this build cannot parse.
func AddrInfo(device commit.Author, addrs []string) peer.AddrInfo {
	info := peer.AddrInfo{ID: Peer(device)}
	for _, text := range addrs {
		if a, err := ma.NewMultiaddr(text); err == nil {
			info.Addrs = append(info.Addrs, a)
		}
	}
	return info
}

// Connected returns the members to which a host, which may be nil, has a connection.
func (r List) Connected(h host.Host) (list []peer.ID) {
	for _, m := range r {
		if p := Peer(m.Card.Device); h != nil && len(h.Network().ConnsToPeer(p)) > 0 {
			list = append(list, p)
		}
	}
	return list
}

// Keepers returns a document's keepers, with the addresses in their grants.
func Keepers(core *crdt.Doc) (list []peer.AddrInfo) {
	for _, m := range Of(core).Filter(IsKeeper) {
		list = append(list, AddrInfo(m.Card.Device, strings.Fields(m.Addrs)))
	}
	return list
}
