// Package publicnet models the public IPFS network around the peers of a simulation: thousands of DHT servers, of which
// some are dead, silent or slow, some are relays, and all come and go.
//
// A server is a few stream handlers, not a libp2p host, and has no listener until a peer dials it. Servers never talk
// to each other: their routing tables are drawn from the population (table.go). Read publicnet.go first, and then
// server.go. access.go connects a real peer, with or without a home router.
//
// Invariant: the numbers of live and dead servers stay the same, however long the churn runs.
//
// Sources: ProbeLab's RFM17 and RFM19 for churn and dead servers; arXiv 2510.27500 for hole punches; the defaults of
// Kubo and go-libp2p for addresses, records and relays.
package publicnet

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

const (
	// bootstrapPeers is how many of the first servers never leave. They are relays without a free place.
	bootstrapPeers = 3
	serversMin     = 50
	serversMax     = 100_000
	// churnStep is the time between two rounds of departures, and the shortest half-life.
	churnStep = 10 * time.Second
)

// Settings describe the network. A share is from 0 to 1.
type Settings struct {
	Servers       int           // the dead ones included
	Dead          float64       // share of servers that drop every packet, but are still in routing tables
	Silent        float64       // share that connects and never answers
	Slow          float64       // share that answers after 1 to 3 s
	HalfLife      time.Duration // in which half of the live servers leave and are replaced; 0 is never
	Relays        float64       // share of servers that are relays
	FullRelays    float64       // share of the relays that refuse reservations
	StaleAddrs    float64       // share of servers that also list two dozen former addresses
	Names         float64       // share of servers that also list a DNS name
	DeadNames     float64       // share of those names whose lookup times out
	FailedPunches float64       // share of the attempts at a hole punch that fail
}

func (s Settings) check() error {
	for _, share := range []float64{s.Dead, s.Silent, s.Slow, s.Relays, s.FullRelays, s.StaleAddrs, s.Names, s.DeadNames, s.FailedPunches} {
		if !(share >= 0 && share <= 1) {
			return fmt.Errorf("the share %v is not between 0 and 1", share)
		}
	}
	if s.Servers < serversMin || s.Servers > serversMax {
		return fmt.Errorf("%d servers, want %d to %d", s.Servers, serversMin, serversMax)
	}
	if s.HalfLife != 0 && s.HalfLife < churnStep {
		return fmt.Errorf("a half-life of %v, want 0s or at least %v", s.HalfLife, churnStep)
	}
	return nil
}

// Network is the population of servers. Its methods are safe for concurrent use.
type Network struct {
	settings Settings
	fabric   *fabric.Fabric
	stop     context.CancelFunc
	done     <-chan struct{}
	tasks    sync.WaitGroup

	mu        sync.Mutex // guards the following, and the fields of all servers and routers
	rand      *rand.Rand
	born      int
	bootstrap []*server
	live      []*server // without the bootstrap peers
	dead      []*server // the longest dead first
	byKey     []*server // all of these
	byAddr    map[netip.Addr]*server
	routers   map[netip.Addr]*Access
	punches   map[[2]netip.Addr]punch
}

// New populates a fabric with servers, and starts their churn. Their addresses lie from 40.0.0.0 to 89.255.255.255.
func New(f *fabric.Fabric, s Settings, seed uint64) (*Network, error) {
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("model the public network: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	n := &Network{settings: s, fabric: f, stop: stop, done: ctx.Done(), rand: rand.New(rand.NewPCG(seed, 0)),
		byAddr: make(map[netip.Addr]*server), routers: make(map[netip.Addr]*Access), punches: make(map[[2]netip.Addr]punch)}
	for range bootstrapPeers {
		n.bootstrap = append(n.bootstrap, n.addServer(traits{relay: fullRelay}))
	}
	for range s.Servers - bootstrapPeers {
		server := n.addServer(n.drawTraits())
		server.dead = n.chance(s.Dead)
		if server.dead {
			n.dead = append(n.dead, server)
		} else {
			n.live = append(n.live, server)
		}
	}
	if s.HalfLife > 0 {
		n.tasks.Go(func() { n.churn(ctx) })
	}
	return n, nil
}

// Close ends all servers, and waits for their goroutines.
func (n *Network) Close() {
	n.stop()
	n.mu.Lock()
	for _, s := range n.byKey {
		s.leave()
	}
	n.mu.Unlock()
	n.tasks.Wait()
}

func (n *Network) chance(share float64) bool { return n.rand.Float64() < share }

func (n *Network) addServer(t traits) *server {
	s := n.newServer(t)
	n.byKey = slices.Insert(n.byKey, n.position(s.key), s)
	n.byAddr[s.addr] = s
	return s
}

func (n *Network) position(key keyspace.Key) int {
	i, _ := slices.BinarySearchFunc(n.byKey, key, func(s *server, k keyspace.Key) int { return keyspace.Compare(s.key, k) })
	return i
}

// churn replaces random servers whatever their age. The real network is kinder: its old servers tend to stay.
func (n *Network) churn(ctx context.Context) {
	rate := math.Ln2 * churnStep.Seconds() / n.settings.HalfLife.Seconds()
	for due := 0.0; backoff.Sleep(ctx, churnStep); {
		n.mu.Lock()
		for due += rate * float64(len(n.live)); due >= 1 && ctx.Err() == nil; due-- {
			n.replace(n.rand.IntN(len(n.live)))
		}
		n.mu.Unlock()
	}
}

// replace has a live server leave for good, a newcomer join, and the routing tables forget the longest dead server.
func (n *Network) replace(i int) {
	n.live[i].leave()
	n.dead = append(n.dead, n.live[i])
	n.live[i] = n.addServer(n.drawTraits())
	at := n.position(n.dead[0].key)
	n.byKey = slices.Delete(n.byKey, at, at+1)
	delete(n.byAddr, n.dead[0].addr)
	n.dead = n.dead[1:]
}

// Bootstrap returns the bootstrap peers.
func (n *Network) Bootstrap() (peers []peer.AddrInfo) {
	for _, s := range n.bootstrap {
		peers = append(peers, peer.AddrInfo{ID: s.id, Addrs: addrsAt(s.addr)})
	}
	return peers
}

// DropRelays has the servers at which a peer holds a reservation vanish, and returns their number.
func (n *Network) DropRelays(p peer.ID) (dropped int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, s := range n.live {
		if c := s.clients[p]; c != nil && c.reservation != nil {
			n.replace(i)
			dropped++
		}
	}
	return dropped
}

// AnyServer returns a random live server.
func (n *Network) AnyServer() peer.ID {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := slices.Concat(n.bootstrap, n.live)
	return all[n.rand.IntN(len(all))].id
}
