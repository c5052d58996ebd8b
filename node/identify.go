package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Identity is a peer's description of itself. The lists are sorted.
type Identity struct {
	PublicKey []byte   // in libp2p's encoding; nil if unknown
	Addrs     []string // without /p2p/ID
	Listen    []string // of this node alone: the addresses that it has bound
	Agent     string   // "" for this node
	Protocols []string
}

// Identify returns the identity of this node or of a peer. It finds and dials a peer that is not connected, unless ctx
// is LocalOnly.
func (n *Node) Identify(ctx context.Context, p peer.ID) (id Identity, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return id, fmt.Errorf("identify %s: %w", p, err)
	}
	defer call.End(&err)
	if err := p.Validate(); err != nil {
		return id, fmt.Errorf("identify peer: %w", err)
	}

	key, _ := p.ExtractPublicKey() // an RSA key is too long to be in the ID
	var protocols []protocol.ID
	switch {
	case n.host == nil && p != n.id:
		return id, fmt.Errorf("identify %s: %w", p, ErrOffline)
	case n.host == nil:
	case p == n.id:
		key, protocols = n.host.Peerstore().PubKey(p), n.host.Mux().Protocols()
		id.Addrs, id.Listen = sortedAddrs(slices.Concat(n.host.Addrs(), n.relays.Local())), sortedAddrs(n.host.Network().ListenAddresses())
	default:
		if err := n.reachPeer(ctx, p); err != nil {
			return id, fmt.Errorf("identify %s: %w", p, err)
		}
		book := n.host.Peerstore()
		key, id.Addrs = book.PubKey(p), sortedAddrs(book.Addrs(p))
		protocols, _ = book.GetProtocols(p) // then none is known
		agent, _ := book.Get(p, "AgentVersion")
		id.Agent, _ = agent.(string)
	}

	if key != nil {
		id.PublicKey, err = crypto.MarshalPublicKey(key)
	}
	id.Protocols = slices.Sorted(slices.Values(protocol.ConvertToStrings(protocols)))
	return id, err
}

func (n *Node) reachPeer(ctx context.Context, p peer.ID) error {
	if isLocalOnly(ctx) || n.host.Network().Connectedness(p) == network.Connected {
		return nil
	}
	found, err := n.dht.FindPeer(ctx, p)
	if err != nil {
		return err
	}
	return redial.Connect(ctx, n.host, found)
}

func sortedAddrs(addrs []ma.Multiaddr) (list []string) {
	for _, a := range addrs {
		list = append(list, a.String())
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Disconnect closes the connections to a peer, if any. Either side may connect again.
func (n *Node) Disconnect(p peer.ID) error {
	err := n.life.Err()
	if err == nil {
		err = p.Validate()
	}
	if err == nil && n.host != nil {
		err = n.host.Network().ClosePeer(p)
	}
	return opError("disconnect from "+p.String(), err)
}
