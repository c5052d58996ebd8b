package publicnet

import (
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	bucketSize = 20
	// A routing table lists a dead neighbour with this chance. Full buckets have replacements at hand, and so fewer dead
	// entries. At the default share of dead servers, that makes 15 % and 4 % of the entries, as ProbeLab has measured.
	deadListedNear = 0.5
	deadListedFar  = 0.125
)

// table draws the server's routing table from the present population.
func (s *server) table() (table []*server) {
	r := rand.New(rand.NewPCG(uint64(s.number), 0))
	rest := s.net.byKey
	for bit := 0; len(rest) > 1; bit++ {
		var bucket []*server
		rest, bucket = split(rest, s.key, bit)
		table = append(table, drawBucket(r, bucket)...)
	}
	return table
}

// split divides sorted servers whose keys agree before a bit into those that share it with key, and the others.
func split(servers []*server, key keyspace.Key, bit int) (same, other []*server) {
	isSet := func(k keyspace.Key) bool { return k[bit/8]&(0x80>>(bit%8)) != 0 }
	at := sort.Search(len(servers), func(i int) bool { return isSet(servers[i].key) })
	if isSet(key) {
		return servers[at:], servers[:at]
	}
	return servers[:at], servers[at:]
}

func drawBucket(r *rand.Rand, candidates []*server) (bucket []*server) {
	order, deadListed := r.Perm(min(len(candidates), 2*bucketSize)), deadListedNear
	if len(candidates) > len(order) {
		order, deadListed = make([]int, 4*bucketSize), deadListedFar
		for i := range order {
			order[i] = r.IntN(len(candidates))
		}
	}
	for _, i := range order {
		s := candidates[i]
		listed := !s.dead || r.Float64() < deadListed
		if listed && len(bucket) < bucketSize && !slices.Contains(bucket, s) {
			bucket = append(bucket, s)
		}
	}
	return bucket
}

// nearest sorts servers by their distance from a key, and returns the first bucketSize.
func nearest(servers []*server, key keyspace.Key) []*server {
	slices.SortFunc(servers, func(a, b *server) int { return keyspace.CompareDistance(key, a.key, b.key) })
	return servers[:min(len(servers), bucketSize)]
}

// holders returns the live servers nearest to a key.
func (n *Network) holders(key []byte) []*server {
	const enough = 20 * bucketSize // servers around the key, even if most are dead
	at, around := keyspace.Of(key), n.byKey
	for bit := 0; len(around) > enough; bit++ {
		around, _ = split(around, at, bit)
	}
	return nearest(slices.DeleteFunc(slices.Clone(around), func(s *server) bool { return s.dead }), at)
}
