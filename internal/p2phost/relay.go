package p2phost

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/reach"
)

// What a relay carries for others, in bytes per second: 100 Mbit/s, and a quarter of that for each peer.
const (
	carryRate     = 100e6 / 8
	carryPeerRate = carryRate / 4
)

// Carry relays connections for peers behind NAT, which find this node in the DHT, until ctx ends.
func Carry(ctx context.Context, h host.Host, d *dht.DHT, network string) error {
	if err := d.ProvideNew(ctx, reach.Key(network)); err != nil {
		return fmt.Errorf("let peers find this relay: %w", err)
	}
	return reach.Carry(ctx, h, network, reach.Rates{All: carryRate, Peer: carryPeerRate})
}
