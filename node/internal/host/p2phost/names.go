package p2phost

import (
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	madns "github.com/multiformats/go-multiaddr-dns"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/node/internal/host/dialdns"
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
		c.ConnectionGater = dialHook{c.ConnectionGater, func(p peer.ID) { names.Prepare(c.Peerstore.PeerInfo(p)) }}
		closeWithHost := func(life fx.Lifecycle) { life.Append(fx.StopHook(names.Close)) }
		return c.Apply(libp2p.WithFxOption(fx.Invoke(closeWithHost)))
	}
}

// dialHook reports the start of each dial. The gater is the only part of a host that libp2p tells of it.
type dialHook struct {
	connmgr.ConnectionGater
	dialling func(peer.ID)
}

// InterceptPeerDial implements connmgr.ConnectionGater.
func (h dialHook) InterceptPeerDial(p peer.ID) bool {
	if !h.ConnectionGater.InterceptPeerDial(p) {
		return false
	}
	h.dialling(p)
	return true
}
