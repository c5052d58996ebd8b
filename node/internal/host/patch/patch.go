// Package patch changes what libp2p has no option for. It is the only package that reaches into a host's construction
// (fx) or its swarm, so it is the one to read when libp2p is updated. Each file is one patch, and
// docs/develop/decisions.md says what it relies on. Their tests run on the hosts of packages p2phost and multipath.
//
// This file has the ways into a host that change nothing.
package patch

import (
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/transport"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/fx"
)

// OnMade has f called with the parts of a host before it starts. observed is nil if the host observes no addresses.
func OnMade(f func(h *basichost.BasicHost, observed basichost.ObservedAddrsManager)) libp2p.Option {
	return libp2p.WithFxOption(fx.Invoke(f))
}

// OnClose has f called when the host closes.
func OnClose(f func()) libp2p.Option {
	return libp2p.WithFxOption(fx.Invoke(func(life fx.Lifecycle) { life.Append(fx.StopHook(f)) }))
}

// Listen listens on one address. It keeps the cause of an error, which Network.Listen has only as text.
func Listen(h host.Host, a ma.Multiaddr) error {
	if s, ok := h.Network().(*swarm.Swarm); ok {
		return s.AddListenAddr(a)
	}
	return h.Network().Listen(a)
}

// Transport returns the transport by which a host would listen on an address, as it was before LimitDials, or nil.
func Transport(h host.Host, a ma.Multiaddr) transport.Transport {
	s, ok := h.Network().(*swarm.Swarm)
	if !ok {
		return nil
	}
	t := s.TransportForListening(a)
	if outer, ok := t.(*limited); ok {
		return outer.Transport
	}
	return t
}
