package p2phost

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// circuits is libp2p's relay transport, except that a relay which is gone delays no other. libp2p dials a peer's
// circuits one at a time, each with five seconds to reach its relay. Here only connected relays join that queue.
type circuits struct {
	*client.Client
	host host.Host
}

// useCircuits replaces libp2p's relay transport.
func useCircuits(c *libp2p.Config) error {
	return c.Apply(libp2p.DisableRelay(), libp2p.WithFxOption(fx.Invoke(addCircuits)))
}

func addCircuits(h host.Host, s *swarm.Swarm, upgrader transport.Upgrader) error {
	c, err := client.New(h, upgrader)
	if err != nil {
		return fmt.Errorf("create relay transport: %w", err)
	}
	if err := s.AddTransport(circuits{c, h}); err != nil {
		return fmt.Errorf("add relay transport: %w", err)
	}
	if err := s.Listen(ma.StringCast("/p2p-circuit")); err != nil {
		return fmt.Errorf("listen for relayed connections: %w", err)
	}
	c.Start()
	return nil
}

// Dial implements transport.Transport. It tries the relay at all addresses that the peer's circuits name.
func (t circuits) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	relay := maddr.RelayID(a)
	if relay == "" {
		return t.Client.Dial(ctx, a, p) // it explains the bad address
	}
	for _, circuit := range append(t.host.Peerstore().Addrs(p), a) {
		if maddr.RelayID(circuit) != relay {
			continue
		}
		if at, _ := peer.SplitAddr(maddr.RelayAddr(circuit)); len(at) > 0 {
			t.host.Peerstore().AddAddr(relay, at, peerstore.TempAddrTTL)
		}
	}
	if _, err := t.host.Network().DialPeer(ctx, relay); err != nil {
		return nil, fmt.Errorf("dial relay %s: %w", relay, err)
	}
	return t.Client.Dial(ctx, a, p)
}

// oneCircuitPerRelay has a ranker drop the further circuits through each relay. libp2p dials eight addresses of a peer
// at a time, and those of one dead relay would take all places.
func oneCircuitPerRelay(rank network.DialRanker) network.DialRanker {
	return func(addrs []ma.Multiaddr) []network.AddrDelay {
		seen := make(map[peer.ID]bool)
		var kept []ma.Multiaddr
		for _, a := range slices.SortedFunc(slices.Values(addrs), ma.Multiaddr.Compare) { // concurrent dials must agree
			relay := maddr.RelayID(a)
			if relay == "" || !seen[relay] {
				kept = append(kept, a)
			}
			seen[relay] = true
		}
		return rank(kept)
	}
}
