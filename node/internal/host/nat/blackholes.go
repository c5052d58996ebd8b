package nat

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	manet "github.com/multiformats/go-multiaddr/net"
)

// With fewer than blackHoleSuccesses among blackHoleDials dials, libp2p stops dialling by UDP or IPv6. These are its defaults.
const (
	blackHoleDials     = 100
	blackHoleSuccesses = 5
)

// BlackHole returns a counter by which libp2p finds out that UDP or IPv6 is blocked, for a host that is being made.
// Unlike libp2p's own it forgets the dials of an outage, or the host would come back without QUIC.
func (r *Relays) BlackHole(name string) *swarm.BlackHoleSuccessCounter {
	c := &swarm.BlackHoleSuccessCounter{N: blackHoleDials, MinSuccesses: blackHoleSuccesses, Name: name}
	r.blackHoles = append(r.blackHoles, c)
	return c
}

// resetBlackHoles resets the counters that block a transport while no transport at all reaches the internet.
func (r *Relays) resetBlackHoles() {
	online := func(c network.Conn) bool { return manet.IsPublicAddr(c.RemoteMultiaddr()) }
	for _, c := range r.blackHoles {
		if c.State().String() == "Blocked" && !slices.ContainsFunc(r.host.Network().Conns(), online) {
			c.RecordResult(true) // the only way to reset it
		}
	}
}
