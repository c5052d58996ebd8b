package dht

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// censusMax is how many samples the estimate of the network's size is the median of. A single sample is often
	// off by a fifth, and more samples would notice growth later.
	censusMax = 5
	// censusMin is how many samples it takes to distinguish a crowd from chance.
	censusMin = 3
	// censusAge is the age of the newest sample at which a refresh takes another.
	censusAge = time.Hour
	// randomBits is how many leading bits a key may share with the node's own and still count as random. Sybils
	// that crowd the node's neighbourhood do not affect the other half or quarter of the key space.
	randomBits = 1
)

// census estimates the number of peers in the network from the distances of the peers nearest to random keys.
type census struct {
	mu    sync.Mutex // guards the following
	sizes []int      // the latest samples, the newest last
	at    time.Time  // time of the newest sample, or of the node's start
}

// set restores the samples of the last run.
func (s *census) set(sizes []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sizes, s.at = sizes, time.Now()
}

// list returns a copy of the samples.
func (s *census) list() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.sizes)
}

// size returns the median of the samples, or 0 if there are none.
func (s *census) size() int {
	all := s.list()
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2] // the smaller of two: a region that is too large does no harm
}

// stale reports whether another sample is due.
func (s *census) stale() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sizes) == 0 {
		return time.Since(s.at) >= refreshInterval
	}
	return time.Since(s.at) >= censusAge
}

// note adds a sample from the peers nearest to a random key, and returns it.
func (s *census) note(key keyspace.Key, near []peer.ID) (size int) {
	if len(near) == 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	size = sizeBy(key, near)
	if size < replicas { // the lookup has seen the whole network
		s.sizes = nil
	} else {
		s.sizes = slices.DeleteFunc(s.sizes, func(n int) bool { return n < replicas }) // the network has outgrown these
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

// farthest returns the largest distance of the peers from a key, as a share of the key space.
func farthest(key keyspace.Key, peers []peer.ID) (far float64) {
	for _, p := range peers {
		far = max(far, keyspace.Distance(key, keyspace.Of([]byte(p))))
	}
	return far
}

// networkSize estimates the number of peers. It is at least the size of the routing table, which is all
// that a new node knows.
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

// sampleNetworkSize estimates the size of the network from one lookup of a random key in a bucket, and adds that to
// the census. It returns 0 if the lookup fails.
func (d *DHT) sampleNetworkSize(ctx context.Context, c *core, bucket uint) int {
	key, err := kbucket.GenRandPeerIDWithCPL(kbucket.ConvertPeerID(d.host.ID()), bucket)
	if err != nil {
		d.log.Error("draw a random key", "error", err) // cannot happen: kbucket has a key for each prefix
		return 0
	}
	near, err := d.walkTo(ctx, c, key)
	if err != nil {
		d.log.Debug("estimate the size of the network", "error", err)
		return 0
	}
	return d.census.note(keyspace.Of([]byte(key)), peer.AddrInfosToIDs(near))
}

const (
	// witnessCount is how many peers are asked for their neighbours. One honest answer is enough.
	witnessCount = 3
	// witnessDistance is how far from a key the witnesses must be, as a share of the key space, so that they do not
	// report the crowd at the key.
	witnessDistance = 1.0 / 8
	// witnessTime is the timeout for their answers, a round trip on an open connection.
	witnessTime = time.Second
)

// sizeByNeighbours estimates the size of the network without a dial, from the distances of the neighbours that some
// connected peers name. A census would cost a new node some sixty connections. Only too high an estimate hides a
// crowd, so the lowest counts. It returns 0 unless all witnesses answer.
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

// sizeAround estimates the size of the network from the neighbours that p names. It returns 0 if p does not answer.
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
