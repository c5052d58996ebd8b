package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Network is the peers of a run and the links between them. Add, StartNodes, StartHosts, Connect, the
// partitions and Heal are for one goroutine at a time. The other methods are safe for concurrent use.
type Network struct {
	run    *scenario.Run
	rand   *rand.Rand
	groups [][]int // the sides of a partition that each of the fabric's groups is in; group 0 is in none

	mu    sync.Mutex // guards peers
	peers []*Peer
}

func newNetwork(r *scenario.Run) *Network {
	return &Network{run: r, rand: newRand(r.Net.Rand()), groups: [][]int{nil}}
}

// lockedSource makes a rand.Rand safe for concurrent use.
type lockedSource struct {
	mu  sync.Mutex
	pcg *rand.PCG
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pcg.Uint64()
}

func newRand(from *rand.Rand) *rand.Rand {
	return rand.New(&lockedSource{pcg: rand.NewPCG(from.Uint64(), from.Uint64())})
}

// Add adds peers that have not started yet, for late joiners or for a mix of nodes and hosts.
func (n *Network) Add(count int) (added []*Peer, err error) {
	for range count {
		p, err := n.run.Add()
		if err != nil {
			return nil, err
		}
		added = append(added, &Peer{net: n, sim: p, rand: newRand(n.run.Net.Rand()), link: linkOf(n.run.Line())})
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.peers = append(n.peers, added...)
	return added, nil
}

// Peers returns all peers, running or not, by their numbers.
func (n *Network) Peers() []*Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.peers)
}

// Running returns the peers that are running.
func (n *Network) Running() []*Peer {
	return slices.DeleteFunc(n.Peers(), func(p *Peer) bool { return !p.Running() })
}

// App sets up your code on a peer each time that it starts, and returns. Its context ends when the peer
// stops or crashes. It is called for many peers at once, and may be nil.
type App func(ctx context.Context, p *Peer) error

// bootstrapPeers is the number of running nodes through which a late node joins.
const bootstrapPeers = 3

// StartNodes starts each peer that has never started as a complete node; see [Peer.Node]. The first nodes
// have the routing tables of a settled network. Later ones join through three that are running.
func (n *Network) StartNodes(ctx context.Context, app App) error {
	fresh, nodes := n.fresh(), slices.DeleteFunc(n.Peers(), func(p *Peer) bool { return p.Node() == nil })
	if len(nodes) == 0 {
		n.run.Net.Warm(inner(fresh))
	}
	for _, p := range fresh {
		n.rand.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
		p.sim.SetBootstrap(inner(nodes[:min(bootstrapPeers, len(nodes))]))
		p.open, p.app = p.sim.Start, app
	}
	return Each(ctx, fresh, func(ctx context.Context, p *Peer) error { return p.Restart(ctx) })
}

func (n *Network) fresh() []*Peer {
	return slices.DeleteFunc(n.Peers(), func(p *Peer) bool { return p.open != nil })
}

func inner(peers []*Peer) (all []*sim.Peer) {
	for _, p := range peers {
		all = append(all, p.sim)
	}
	return all
}

// Connect connects the running peers in a random connected graph, each to about degree others. A peer behind NAT
// dials that many of those without NAT, who so get more connections.
func (n *Network) Connect(ctx context.Context, degree int) error {
	if degree < 1 {
		return errors.New("connect peers: the degree must be at least 1")
	}
	pairs, err := n.run.Net.Dialable(inner(n.Running()), degree)
	if err != nil {
		return err
	}
	return n.run.Net.Connect(ctx, pairs)
}

// Partition cuts each side off from the other sides, and from the remaining peers. A peer in several sides reaches all
// of them. It replaces an earlier partition, and outlasts restarts. Packets vanish silently, so connections break only
// after about 30 s.
func (n *Network) Partition(sides ...[]*Peer) {
	sidesOf := make(map[*Peer][]int)
	for i, side := range sides {
		for _, p := range side {
			sidesOf[p] = append(sidesOf[p], i)
		}
	}
	for _, p := range n.Peers() {
		p.sim.SetGroup(n.groupOf(sidesOf[p]))
	}
}

// groupOf returns the fabric's group for the peers in some sides. A new one is cut off from those with no side in common.
func (n *Network) groupOf(sides []int) int {
	if known := slices.IndexFunc(n.groups, func(g []int) bool { return slices.Equal(g, sides) }); known >= 0 {
		return known
	}
	group := len(n.groups)
	for other, theirs := range n.groups {
		if !slices.ContainsFunc(theirs, func(side int) bool { return slices.Contains(sides, side) }) {
			n.run.Net.Fabric().SetCut(other, group, fabric.Hold)
		}
	}
	n.groups = append(n.groups, sides)
	return group
}

// PartitionOneWay loses the packets that the peers in from send to those in to; a peer in both counts as in
// from. The other direction delivers without acknowledgements, so connections between the two break after 30 s
// or more, and neither can dial the other. It replaces an earlier partition, and outlasts restarts.
func (n *Network) PartitionOneWay(from, to []*Peer) {
	const mute, deaf = -1, -2 // no side of Partition
	n.run.Net.Fabric().SetCut(mute, deaf, fabric.OneWay)
	for _, p := range n.Peers() {
		switch {
		case slices.Contains(from, p):
			p.sim.SetGroup(mute)
		case slices.Contains(to, p):
			p.sim.SetGroup(deaf)
		default:
			p.sim.SetGroup(0)
		}
	}
}

// Heal ends a partition. It is up to the peers to connect again.
func (n *Network) Heal() { n.Partition() }

// Rand returns the script's random numbers, which follow from the seed.
func (n *Network) Rand() *rand.Rand { return n.rand }

// Elapsed returns the simulated time since the run began.
func (n *Network) Elapsed() time.Duration { return n.run.Net.Age() }

// Logf prints a line with the simulated time, and adds it to the run's log.
func (n *Network) Logf(format string, args ...any) { n.run.Logf(format, args...) }

// Record adds a value about the whole network to a series, for summaries, reports and sweeps. The last word
// of the name is the unit, if it is s, ms, bytes, mb, peers or share: "delivery_time_s". NaN and infinities
// fail the run when it ends, and so does the very name of a series that the simulator records, such as peer_connections.
func (n *Network) Record(series string, value float64) { n.record(series, -1, value) }

func (n *Network) record(series string, peer int, value float64) {
	if measure.OfSimulator(series) {
		n.run.Refuse(fmt.Errorf("record %s: the simulator records a series of that name; choose another", series))
		return
	}
	n.run.Measure.Add(series, n.Elapsed(), peer, value)
}

// Text returns a parameter. Reading an undeclared or malformed parameter, with this method or the next four,
// fails the run; a malformed one reads as its default.
func (n *Network) Text(name string) string { return n.run.Declared(name) }

// Int returns a parameter that is a whole number.
func (n *Network) Int(name string) int { return n.run.Int(name) }

// Float returns a parameter that is a number.
func (n *Network) Float(name string) float64 { return n.run.Float(name) }

// Share returns a parameter from 0 to 1, written as 0.02 or 2%.
func (n *Network) Share(name string) float64 { return n.run.Share(name) }

// Duration returns a parameter such as 50ms.
func (n *Network) Duration(name string) time.Duration { return n.run.Duration(name) }

func (n *Network) endApps() {
	for _, p := range n.Peers() {
		p.endApp()
	}
}
