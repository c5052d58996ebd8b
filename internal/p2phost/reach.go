package p2phost

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/autonatv2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/reach"
)

// reachable are the options by which others reach a host.
func reachable(o Options, relays *reach.Relays) ([]libp2p.Option, error) {
	announce := make([]ma.Multiaddr, len(o.Announce))
	for i, text := range o.Announce {
		var err error
		if announce[i], err = ma.NewMultiaddr(text); err != nil {
			return nil, fmt.Errorf("announce %s: %w", text, err)
		}
	}
	opts := []libp2p.Option{throughRouters(relays), telling(announce, relays, slices.ContainsFunc(o.Bootstrap, isPrivate))}
	if o.PortMapping {
		opts = append(opts, libp2p.NATPortMap())
	}
	return opts, nil
}

// throughRouters has a host reached by way of relays while others cannot dial it.
func throughRouters(relays *reach.Relays) libp2p.Option {
	return func(c *libp2p.Config) error {
		c.ConnectionGater = relays.Gater(c.ConnectionGater)
		if c.RelayCustom {
			return nil // an option before has decided
		}
		if c.ForceReachability == nil {
			public := network.ReachabilityPublic // until the node runs, and finds out
			c.ForceReachability = &public
		}
		return c.Apply(
			libp2p.EnableRelay(),
			libp2p.EnableAutoNATv2(),
			libp2p.EnableHolePunching(relays.Punching()...),
			libp2p.EnableAutoRelayWithPeerSource(relays.Find, relays.Options()...),
		)
	}
}

// telling says which addresses others are told: those that announce names, and of those that the host finds itself
// the private ones only if nothing else leads here, or the node joins its network at such an address.
func telling(announce []ma.Multiaddr, relays *reach.Relays, private bool) libp2p.Option {
	return func(c *libp2p.Config) error {
		found := c.AddrsFactory
		c.AddrsFactory = func(own []ma.Multiaddr) []ma.Multiaddr {
			if found != nil {
				own = found(own)
			}
			if !private {
				own = relays.Told(own)
			}
			return ma.Unique(slices.Concat(own, announce))
		}
		return nil
	}
}

// isPrivate tells of the address of a peer on this machine or a private network.
func isPrivate(text string) bool {
	a, err := ma.NewMultiaddr(text)
	return err == nil && manet.IsPrivateAddr(a)
}

// dialsBack says whether a host tells others how they can be reached, which it finds out by dialling
// them. Relays do: a home's router would see dials to addresses that strangers have named.
func dialsBack(h host.Host, yes bool) {
	if !yes {
		h.RemoveStreamHandler(autonatv2.DialProtocol)
	}
}

// FindRelays starts the search for the relays of a network. Until leave is called, the host
// identifies itself as a member of that network.
func FindRelays(h host.Host, relays *reach.Relays, d *dht.DHT, network string, bootstrap []peer.AddrInfo) (leave func() error) {
	var lacked atomic.Bool // a relay, at the last search
	relays.Start(h, func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] {
		// Only the first search of a node without a relay is urgent.
		if lacks := len(relays.State().Relays) == 0; lacked.Swap(lacks) || !lacks {
			ctx = dht.Unhurried(ctx)
		}
		return d.FindProviders(ctx, reach.Key(network))
	})
	for _, p := range bootstrap {
		relays.Name(p.ID)
	}
	return reach.Join(h, network)
}
