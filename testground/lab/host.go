package lab

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// StartHosts starts each peer that has never started as a plain libp2p host; see [Peer.Host]. A host knows
// no other peer, and has no limit on its connections.
func (n *Network) StartHosts(ctx context.Context, app App) error {
	return n.StartHostsWith(ctx, nil, app)
}

// HostOptions returns libp2p's options for a peer, each time that it starts: a host closes its connection manager and
// its resource manager. It is called for many peers at once, and may be nil.
type HostOptions func(p *Peer) ([]libp2p.Option, error)

// StartHostsWith is [Network.StartHosts] with options, such as limits, a connection manager, a gater or a relay service.
// A host that uses relays needs libp2p.EnableRelay. The identity, the transport and the bandwidth reporter are the
// simulator's, and an option for one of them is an error.
func (n *Network) StartHostsWith(ctx context.Context, options HostOptions, app App) error {
	return Each(ctx, n.fresh(), func(ctx context.Context, p *Peer) error {
		p.open, p.app = func(ctx context.Context) error { return p.startHost(ctx, options) }, app
		return p.Restart(ctx)
	})
}

func (p *Peer) startHost(ctx context.Context, options HostOptions) (err error) {
	var own []libp2p.Option
	if options != nil && !p.Running() {
		p.sim.Do(ctx, func(context.Context) { own, err = options(p) })
	}
	if err != nil {
		return fmt.Errorf("get the host's options: %w", err)
	}
	return p.sim.StartGuest(ctx, func(_ context.Context, s sim.Seat) (sim.Guest, error) { return p.openHost(s, own) })
}

// guest is a host that runs as a peer.
type guest struct{ host host.Host }

func (g guest) Host() host.Host { return g.host }
func (g guest) Close() error    { return g.host.Close() }

func (p *Peer) openHost(s sim.Seat, own []libp2p.Option) (sim.Guest, error) {
	h, err := libp2p.New(append(s.Options, libp2p.DisableMetrics(), libp2p.DisableRelay(), p.net.customize(own))...)
	if err != nil {
		return nil, err
	}
	// A connection's goroutines inherit the dialler's peer label, and recover no panic.
	handle := h.Network().(*swarm.Swarm).StreamHandler()
	h.Network().SetStreamHandler(func(s network.Stream) {
		p.sim.Do(context.Background(), func(context.Context) { handle(s) })
	})
	return guest{h}, nil
}

// customize applies a user's options, and sets no limits where they have none.
func (n *Network) customize(own []libp2p.Option) libp2p.Option {
	return func(c *libp2p.Config) error {
		unlimited, transports := c.ResourceManager, len(c.Transports)
		c.ResourceManager = nil // libp2p refuses a second one
		err := c.Apply(own...)
		if c.ResourceManager == nil {
			c.ResourceManager = unlimited
		}
		if c.ConnManager == nil {
			c.ConnManager = connmgr.NullConnMgr{}
		}

		switch {
		case err != nil:
		case len(c.Transports) != transports || c.NATManager != nil:
			err = errors.New("a simulated host can have no other transport and no port mapping, which use real sockets")
		case len(c.Muxers) > 0 || len(c.SecurityTransports) > 0:
			err = errors.New("a simulated connection has no muxer and no security transport to choose")
		case n.run.Net.Ideal() && (c.ConnectionGater != nil || c.PSK != nil):
			err = errors.New("-net mem has no gaters and no private networks")
		default:
			return nil
		}
		return errors.Join(err, c.ConnManager.Close(), c.ResourceManager.Close())
	}
}
