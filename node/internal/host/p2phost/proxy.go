package p2phost

import (
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

// proxyDelay is the head start of direct dials over one through a proxy, which rules out hole punching.
const proxyDelay = 500 * time.Millisecond

// dialling ranks dials, on the assumption that a proxy, if there is one, may be the only exit. It follows the
// options that turn relays on or off.
func dialling(route *proxyws.Route) libp2p.Option {
	return func(c *libp2p.Config) error {
		rank := rankDials
		if route.HasProxy() {
			rank = rankWithProxy
		}

		// A dead relay must not delay the others. libp2p dials a peer's circuits one by one, and one relay's addresses
		// can fill all dial slots. So dial one circuit per relay, with a transport of our own.
		usesRelays := c.Relay || !c.RelayCustom
		if usesRelays && !c.EnableAutoRelay { // AutoRelay insists on libp2p's own transport
			rank = patch.OneCircuitPerRelay(rank)
			if err := patch.UseCircuits(c); err != nil {
				return err
			}
		}
		// First, so that a ranker among the caller's options replaces it.
		c.SwarmOpts = append([]swarm.Option{swarm.WithDialRanker(rank)}, c.SwarmOpts...)
		return nil
	}
}

// rankWithProxy is rankDials with WebSocket addresses early.
func rankWithProxy(addrs []ma.Multiaddr) []network.AddrDelay {
	ranked := rankDials(addrs)
	for i, d := range ranked {
		if proxyws.IsWebSocket(d.Addr) {
			ranked[i].Delay = min(d.Delay, proxyDelay)
		}
	}
	return ranked
}
