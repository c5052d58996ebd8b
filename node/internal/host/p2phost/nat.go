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
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/protocol/autonatv2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

// reachabilityOptions returns the options that let other peers reach a host.
func reachabilityOptions(o Options, relays *nat.Relays) ([]libp2p.Option, error) {
	announce := make([]ma.Multiaddr, len(o.Announce))
	for i, text := range o.Announce {
		var err error
		if announce[i], err = ma.NewMultiaddr(text); err != nil {
			return nil, fmt.Errorf("announce %s: %w", text, err)
		}
	}
	announce = o.Hidden.Omit(announce)
	relays.Announce(announce)
	relays.Hide(o.Hidden)
	private := slices.ContainsFunc(o.Bootstrap, isPrivate)
	return []libp2p.Option{throughNAT(relays), mapping(relays, o.PortMapping), advertising(announce, o, relays, private)}, nil
}

// mapping lets a host map its ports: from the start if now is set, else on request.
func mapping(relays *nat.Relays, now bool) libp2p.Option {
	return func(c *libp2p.Config) error {
		if c.NATManager == nil {
			c.NATManager = func(n network.Network) basichost.NATManager {
				m := relays.PortMapper(n)
				if now {
					n.Notify(&network.NotifyBundle{ListenF: func(network.Network, ma.Multiaddr) { m.Start() }})
				}
				return m
			}
		}
		return nil
	}
}

// throughNAT makes a host reachable by relays and hole punches while other peers cannot dial it.
func throughNAT(relays *nat.Relays) libp2p.Option {
	return func(c *libp2p.Config) error {
		c.ConnectionGater = relays.Gater(c.ConnectionGater)
		if c.RelayCustom {
			return nil // an earlier option has decided
		}
		if c.ForceReachability == nil {
			public := network.ReachabilityPublic // until the running node finds out
			c.ForceReachability = &public
		}
		c.EnableAutoRelay, c.EnableHolePunching = false, false // relays does both
		if !c.CustomUDPBlackHoleSuccessCounter {
			c.UDPBlackHoleSuccessCounter = relays.BlackHole("UDP")
		}
		if !c.CustomIPv6BlackHoleSuccessCounter {
			c.IPv6BlackHoleSuccessCounter = relays.BlackHole("IPv6")
		}
		attach := func(h *basichost.BasicHost, observed basichost.ObservedAddrsManager) {
			relays.Attach(h, func() []ma.Multiaddr {
				addrs := c.AddrsFactory(h.AllAddrs())
				if observed != nil {
					addrs = slices.Concat(addrs, observed.Addrs(1))
				}
				return ma.FilterAddrs(addrs, manet.IsPublicAddr)
			})
		}
		return c.Apply(libp2p.EnableRelay(), libp2p.EnableAutoNATv2(), patch.OnMade(attach))
	}
}

// advertising selects the advertised addresses: those in announce, and those that the host finds itself. Private
// ones are included only if the host has no other way to be reached, or joins its network at a private address.
func advertising(announce []ma.Multiaddr, o Options, relays *nat.Relays, private bool) libp2p.Option {
	return func(c *libp2p.Config) error {
		found := c.AddrsFactory
		c.AddrsFactory = func(own []ma.Multiaddr) []ma.Multiaddr {
			stated := o.Hidden.Omit(announced(announce, own))
			own = relays.Complete(own)
			if found != nil {
				own = found(own)
			}
			if !private {
				own = relays.Told(own)
			}
			return ma.Unique(slices.Concat(own, stated))
		}
		return nil
	}
}

// isPrivate reports whether an address is on this machine or a private network.
func isPrivate(text string) bool {
	a, err := ma.NewMultiaddr(text)
	return err == nil && manet.IsPrivateAddr(a)
}

// serveAutoNAT sets whether a host tests other peers' reachability by dialling them back. Only relays do: a home
// router would see dials to addresses that strangers have chosen.
func serveAutoNAT(h host.Host, enabled bool) {
	if !enabled {
		h.RemoveStreamHandler(autonatv2.DialProtocol)
	}
}

// FindRelays starts the search for the relays of a network. Until leave is called, the host
// identifies itself as a member of that network.
func FindRelays(h host.Host, relays *nat.Relays, d *dht.DHT, network string, bootstrap []peer.AddrInfo) (leave func() error) {
	var lacked atomic.Bool // the node had no relay at the last search
	var own nat.Source
	own.Search = func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] {
		// Only the first search of a node without a relay is urgent.
		if lacks := len(relays.State().Relays) == 0; lacked.Swap(lacks) || !lacks {
			ctx = dht.Unhurried(ctx)
		}
		return d.FindProviders(ctx, nat.Key(network))
	}
	for _, p := range bootstrap {
		relays.Name(p.ID)
		own.Bootstrap = append(own.Bootstrap, p.ID)
	}
	leave = nat.Join(h, network) // before the first request, which a relay would refuse
	relays.Start(own)
	return leave
}
