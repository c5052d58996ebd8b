// Package relayservice is the circuit relay v2 server: libp2p's relay service with an allow-list for relay reservations,
// rate limits, counters and eviction of idle circuits. Package nat is the client side of NAT traversal.
//
// Invariant: every circuit leads to a peer that the current policy admits.
package relayservice

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
)

const (
	// ReservationsMax is how many peers may hold a reservation. Each costs a connection.
	ReservationsMax = 512
	// reservationsPerAddress bounds peers that share a public address, as in an office or behind CGNAT.
	reservationsPerAddress = ReservationsMax / 4
	// CircuitsPerPeer is how many circuits a peer may have at once: one for each receiver that can punch no hole.
	CircuitsPerPeer = 64
	// CircuitsMax is how many all peers may have together. Each costs two streams and two chunks.
	CircuitsMax = 512
	// chunk is the most bytes forwarded at once.
	chunk = 32 << 10
)

// The default rates, in bytes per second: 100 Mbit/s, and a quarter of that for each peer.
const (
	defaultRate     = 100e6 / 8
	defaultPeerRate = defaultRate / 4
)

// Policy says which peers a relay serves, and how fast.
type Policy struct {
	// Allow lists the peers that may reserve; any peer may dial them. Default (nil): members of the
	// network reserve and dial.
	Allow []peer.ID
	// Rate bounds all forwarded bytes per second. Default: 100 Mbit/s. Negative: unlimited.
	Rate int64
	// PeerRate bounds the bytes per second from and to one peer. Default: 25 Mbit/s. Negative: unlimited.
	PeerRate int64
}

// Options configures a Service.
type Options struct {
	Policy Policy
	// Member is the protocol that identifies the members of the network.
	Member protocol.ID
	// Charge blocks until the node's own limits let size more bytes through, or done is closed. Default: no limits.
	Charge func(size int, done <-chan struct{})
	// Logger gets refused reservations. Default: none.
	Logger *slog.Logger
}

// Service forwards connections between other peers. Their traffic is encrypted end to end.
type Service struct {
	host     host.Host
	gate     *gate
	pacer    *pacer
	counts   counts
	circuits circuits
}

// New returns a Service that serves once Run is called.
func New(h host.Host, o Options) *Service {
	c := &Service{
		host:  h,
		gate:  newGate(h, o.Member, cmp.Or(o.Logger, slog.New(slog.DiscardHandler))),
		pacer: newPacer(o.Charge),
	}
	c.SetPolicy(o.Policy)
	return c
}

// Run serves until ctx ends.
func (c *Service) Run(ctx context.Context) error {
	limits := relay.DefaultResources()
	limits.Limit = nil // neither of time nor of bytes: some peers have no other path
	limits.MaxReservations = ReservationsMax
	limits.MaxReservationsPerIP = reservationsPerAddress
	limits.MaxReservationsPerASN = ReservationsMax
	limits.MaxCircuits = 2 * CircuitsPerPeer // circuits has the real limit; the service counts an evicted one a little longer
	limits.BufferSize = chunk
	r, err := relay.New(serviceHost{c.host, c, ctx.Done()},
		relay.WithResources(limits), relay.WithACL(c.gate), relay.WithMetricsTracer(&c.counts))
	if err != nil {
		return fmt.Errorf("start the relay service: %w", err)
	}
	<-ctx.Done()
	return r.Close()
}

// SetPolicy applies p at once, to running circuits too. It disconnects the holders of reservations that p
// no longer admits, and no other peer.
func (c *Service) SetPolicy(p Policy) {
	c.pacer.setRates(cmp.Or(p.Rate, defaultRate), cmp.Or(p.PeerRate, defaultPeerRate))
	for _, id := range c.gate.setAllowed(slices.Clone(p.Allow)) {
		_ = c.host.Network().ClosePeer(id) // the connection is gone either way
	}
}

// Policy returns the current policy, with the defaults filled in.
func (c *Service) Policy() Policy {
	all, each := c.pacer.rates()
	return Policy{Allow: c.gate.allowList(), Rate: all, PeerRate: each}
}

// Stats returns the counters.
func (c *Service) Stats() Stats { return c.counts.snapshot() }
