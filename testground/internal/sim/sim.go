// Package sim runs a network of complete nodes in one process, over package fabric (modelled
// connections) or package quicnet (QUIC over packets). In a synctest bubble its time is virtual: idle
// hours take seconds, and the machine's load has no effect.
//
// A node differs from a daemon's only by public node.Options: libp2p options, a block store and a
// datastore. The product has no injectable clock and no test branches.
//
// This package builds and changes networks; package scenario has the scripts and invariants.
//
// Invariant: a network is a function of its Config and the calls made, and every random choice comes
// from the seed.
package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
	"github.com/p2pnode/p2pnode/testground/internal/wiretap"
)

// Config configures a network.
type Config struct {
	Seed uint64

	// Medium carries the peers' traffic: Mem, Cubic or QUIC. Default: the one that DefaultMedium names.
	Medium Medium

	// Latency returns the one-way delay between two peers. Default: Regions.
	Latency func(a, b *Peer) time.Duration

	// KeepAlive is how long an end of a connection takes to notice that the path is dead. Default: 30 s. QUIC uses its
	// own idle timeout.
	KeepAlive time.Duration

	// Logger receives the nodes' logs, with the attribute "peer". Nil discards them.
	Logger *slog.Logger

	// PeerLog, if not nil, returns a further handler for the log of a peer.
	PeerLog func(*Peer) slog.Handler

	// Timeline, if not nil, gets the events of package timeline, one at a time. It must not call into the network.
	Timeline func(event []byte)

	// Panicked is called instead of a crash when a function that runs as a peer panics, in its
	// goroutine. It must not return. Nil: the process crashes.
	Panicked func(value any)

	// Pulse, if not nil, is called for each packet: evidence that a slow run still advances.
	Pulse func()
}

// Network is a set of peers. Call its methods from one goroutine; those of its peers are safe for concurrent use.
type Network struct {
	config Config
	fabric Fabric
	tap    *wiretap.Tap
	rng    *rand.Rand
	began  time.Time

	internet *publicnet.Network // nil without OpenInternet

	mu     sync.Mutex // guards the following
	peers  []*Peer
	byAddr map[netip.Addr]*Peer
	// These latencies take precedence over Config.Latency.
	uniform *time.Duration
	pairs   map[Pair]time.Duration
}

// New makes an empty network, whose time begins now.
func New(c Config) *Network {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	n := &Network{
		config: c, rng: rand.New(rand.NewPCG(c.Seed, 1)), began: time.Now(),
		byAddr: make(map[netip.Addr]*Peer), tap: wiretap.New(),
	}
	if n.config.Latency == nil {
		n.config.Latency = Regions
	}
	if n.config.Medium == nil {
		n.config.Medium, _ = MediumOf(DefaultMedium) // that name exists
	}
	n.fabric = n.config.Medium(fabric.Options{Latency: n.latency, KeepAlive: c.KeepAlive, Seed: c.Seed, Tap: n.tapStream})
	return n
}

// SetLogger replaces Config.Logger for nodes that start from now on.
func (n *Network) SetLogger(l *slog.Logger) { n.config.Logger = l }

// Age is how long the network has existed, in its own time.
func (n *Network) Age() time.Duration { return time.Since(n.began) }

// Messages counts the messages that the peers have exchanged. It is empty on QUIC, whose traffic is
// encrypted.
func (n *Network) Messages() []wiretap.Count { return n.tap.Counts() }

// PartSizes returns the bytes sent so far in each part of gossipsub's and bitswap's messages, such as IHAVE.
func (n *Network) PartSizes() map[string]int64 { return n.tap.PartSizes() }

// Rand is the source of every random choice about the network.
func (n *Network) Rand() *rand.Rand { return n.rng }

// Fabric returns the simulated network that carries the peers' traffic.
func (n *Network) Fabric() Fabric { return n.fabric }

// Peers returns all peers, running or not, in order of creation.
func (n *Network) Peers() []*Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]*Peer(nil), n.peers...)
}

// Up returns the running peers.
func (n *Network) Up() []*Peer {
	return slices.DeleteFunc(n.Peers(), func(p *Peer) bool { return !p.Runs() })
}

// Each calls f for peers, several at a time, and joins the errors.
func Each(ctx context.Context, peers []*Peer, f func(context.Context, *Peer) error) error {
	errs := make([]error, len(peers))
	var tasks sync.WaitGroup
	for i, p := range peers {
		tasks.Go(func() {
			labelled(ctx, p, func(ctx context.Context) {
				if err := f(ctx, p); err != nil {
					errs[i] = fmt.Errorf("%s: %w", p, err)
				}
			})
		})
	}
	tasks.Wait()
	return errors.Join(errs...)
}

// Close stops all peers, then the network.
func (n *Network) Close() error {
	err := Each(context.Background(), n.Up(), func(_ context.Context, p *Peer) error { return p.Stop() })
	if n.internet != nil {
		n.internet.Close()
	}
	n.fabric.Close()
	return err
}
