package p2phost

import (
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/p2pnode/p2pnode/node/internal/host/dialdns"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

// resolving keeps a peer's dead names from delaying its other addresses. It follows the options that set a gater.
func resolving(route *proxyws.Route) libp2p.Option {
	return func(c *libp2p.Config) error {
		if c.MultiaddrResolver == nil {
			c.MultiaddrResolver = swarm.ResolverFromMaDNS{Resolver: madns.DefaultResolver}
		}
		names := dialdns.New(c.MultiaddrResolver, route.HasProxy())
		route.SetResolver(names)
		c.MultiaddrResolver = names
		c.ConnectionGater = patch.BeforeDial(c.ConnectionGater, func(p peer.ID) { names.Prepare(c.Peerstore.PeerInfo(p)) })
		return c.Apply(patch.OnClose(names.Close))
	}
}
