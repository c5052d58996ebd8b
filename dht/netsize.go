package dht

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// censusMax is how many lookups the size of the network is the median of. One alone is often
	// off by a fifth; more would know of a network's growth later.
	censusMax = 5
	// censusMin is how many it takes to tell a crowd from chance.
	censusMin = 3
	// censusAge is how old the last of them may become before a refresh adds another.
	censusAge = time.Hour
	// randomBits are those that a key may share with the node's own to count as random. Whoever
	// crowds the neighbourhood of the node crowds no other half or quarter of the key space.
	randomBits = 1
)

// census is about how many peers the network has, by how near the nearest are to random keys.
type census struct {
	mu    sync.Mutex // guards the following
	sizes []int      // as the last lookups have shown it, the newest last
	at    time.Time  // of the newest, or when the node has started
}

// set takes over what the last run has found out.
func (s *census) set(sizes []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sizes, s.at = sizes, time.Now()
}

// list is what the next run should know.
func (s *census) list() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.sizes)
}

// size is 0 while nothing is known.
func (s *census) size() int {
	all := s.list()
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2] // of two the smaller: a region that is too large does no harm
}

// stale reports whether it is time for another lookup.
func (s *census) stale() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sizes) == 0 {
		return time.Since(s.at) >= refreshInterval
	}
	return time.Since(s.at) >= censusAge
}

// note learns from who is nearest to a random key.
func (s *census) note(key keyspace.Key, near []peer.ID) (size int) {
	if len(near) == 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	size = sizeBy(key, near)
	if size < replicas { // these are all
		s.sizes = nil
	} else {
		s.sizes = slices.DeleteFunc(s.sizes, func(n int) bool { return n < replicas }) // they were all once
	}
	s.sizes = append(s.sizes, size)
	s.sizes = s.sizes[max(0, len(s.sizes)-censusMax):]
	s.at = time.Now()
	return size
}

// sizeBy estimates the size of the network from the peers nearest to a key.
func sizeBy(key keyspace.Key, near []peer.ID) int {
	if len(near) < replicas {
		return len(near)
	}
	return int(min(math.MaxInt32, max(replicas, (replicas-1)/max(farthest(key, near), math.SmallestNonzeroFloat32))))
}

// farthest is how far the last of some peers is from a key, as a share of the key space.
func farthest(key keyspace.Key, peers []peer.ID) (far float64) {
	for _, p := range peers {
		far = max(far, keyspace.Distance(key, keyspace.Of([]byte(p))))
	}
	return far
}

// networkSize is about how many peers there are: no fewer than are in the table, which is all that
// a new node knows.
func (d *DHT) networkSize(c *core) int { return max(d.census.size(), c.RoutingTable().Size()) }

// sizeAwayFrom estimates the size of the network afresh, in the half of the key space that does not
// hold key. A lookup that ends in a crowd shows far too many peers, and a region sized by it holds
// no honest one. Crowds can only raise an estimate, so the lower of two counts.
func (d *DHT) sizeAwayFrom(ctx context.Context, c *core, key keyspace.Key) int {
	var bucket uint // bucket 0 is the half that the node is not in; bucket 1 lies in its own
	if keyspace.CommonPrefixLen(key, keyspace.Of([]byte(d.host.ID()))) == 0 {
		bucket = 1
	}
	return max(c.RoutingTable().Size(), min(d.sampleNetworkSize(ctx, c, bucket), d.sampleNetworkSize(ctx, c, bucket)))
}

// sampleNetworkSize estimates the size of the network from one lookup of a random key in a bucket. It returns 0
// if the lookup fails.
func (d *DHT) sampleNetworkSize(ctx context.Context, c *core, bucket uint) int {
	key, err := kbucket.GenRandPeerIDWithCPL(kbucket.ConvertPeerID(d.host.ID()), bucket)
	if err != nil {
		d.log.Error("draw a random key", "error", err) // there is one for each prefix
		return 0
	}
	near, err := d.refreshLookup(ctx, c, key)
	if err != nil {
		d.log.Debug("estimate the size of the network", "error", err)
		return 0
	}
	return d.census.note(keyspace.Of([]byte(key)), near)
}

const (
	// witnessCount is how many peers are asked for their neighbours. One honest answer is enough.
	witnessCount = 3
	// witnessDistance is how far from a key they must be, as a share of the key space, so that a
	// crowd at the key is not what they report.
	witnessDistance = 1.0 / 8
	// witnessTime is for their answers, a round trip on an open connection.
	witnessTime = time.Second
)

// sizeByNeighbours estimates the size of the network without a dial, by how near some connected peers
// say their neighbours are. A census would cost a new node some sixty connections. Only too high an
// estimate hides a crowd, so the lowest counts. It returns 0 unless all witnesses answer.
func (d *DHT) sizeByNeighbours(ctx context.Context, c *core, awayFrom keyspace.Key) int {
	witnesses := d.witnesses(c, awayFrom)
	if len(witnesses) < witnessCount {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTime)
	defer cancel()
	sizes := make([]int, witnessCount)
	var tasks sync.WaitGroup
	for i := range sizes {
		tasks.Go(func() { sizes[i] = sizeAround(ctx, c, witnesses[i]) })
	}
	tasks.Wait()
	return slices.Min(sizes)
}

// witnesses lists the connected peers far from a key: bootstrap peers first, then those longest in
// the table. An attacker can choose its place in the key space, but not in this order.
func (d *DHT) witnesses(c *core, key keyspace.Key) (far []peer.ID) {
	for _, p := range slices.Concat(peer.AddrInfosToIDs(d.bootstrap), byAge(c)) {
		if connected(c, p) && keyspace.Distance(key, keyspace.Of([]byte(p))) >= witnessDistance && !slices.Contains(far, p) {
			far = append(far, p)
		}
	}
	return far
}

// sizeAround is the size of the network by the neighbours that p names, or 0 if it does not answer.
func sizeAround(ctx context.Context, c *core, p peer.ID) int {
	answer, err := c.MessageSender().SendRequest(ctx, p, findNode(p))
	if err != nil {
		return 0
	}
	near := make([]peer.ID, len(answer.CloserPeers))
	for i, o := range answer.CloserPeers {
		near[i] = peer.ID(o.Id)
	}
	return sizeBy(keyspace.Of([]byte(p)), near)
}
