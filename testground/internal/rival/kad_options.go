package rival

import (
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p-kad-dht/amino"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// KadOptions select among kad-dht's own features. The zero value is a server with its defaults.
type KadOptions struct {
	Diverse    bool        // the IP diversity filter, at Amino's limits
	Client     bool        // it answers no requests, as behind NAT
	Optimistic bool        // it provides as Kubo's add does
	State      ds.Batching // keeps its records and routing table across restarts; nil keeps nothing
}

// Open seats a DHT that joins by its bootstrap peers and its State, not by the seat's Table.
func (o KadOptions) Open(ctx context.Context, s sim.Seat) (sim.Guest, error) {
	h, err := newHost(s)
	if err != nil {
		return nil, err
	}
	opts := []kad.Option{kad.Mode(kad.ModeServer), kad.ProtocolPrefix(s.DHT), kad.BootstrapPeers(s.Bootstrap...)}
	if o.Diverse {
		filter := kad.NewRTPeerDiversityFilter(h, amino.DefaultMaxPeersPerIPGroupPerCpl, amino.DefaultMaxPeersPerIPGroup)
		opts = append(opts, kad.RoutingTablePeerDiversityFilter(filter))
	}
	if o.Client {
		opts = append(opts, kad.Mode(kad.ModeClient))
	}
	if o.Optimistic {
		opts = append(opts, kad.EnableOptimisticProvide())
	}
	if o.State != nil {
		opts = append(opts, kad.Datastore(o.State))
	}
	d, err := kad.New(h, opts...)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open kad-dht: %w", err), h.Close())
	}
	k := &Kad{h, d}
	_ = k.join(ctx, s.Bootstrap) // they may be restarting, and kad-dht dials them again
	return k, nil
}
