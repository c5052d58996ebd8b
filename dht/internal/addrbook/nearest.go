package addrbook

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Metric is a way to measure a server's distance from a key.
type Metric int

const (
	// XOR is Kademlia's distance.
	XOR Metric = iota
	// BySubnet multiplies it by the number of servers in the subnet, which cancels the advantage of having many.
	BySubnet
)

// Nearest returns the count servers nearest to a key that are likely to be alive, the nearest first.
func (b *Book) Nearest(key keyspace.Key, count int, by Metric) []Server {
	type ranked struct {
		*entry
		distance float64
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	best := make([]ranked, 0, count+1)
	for _, e := range b.entries {
		d := keyspace.Distance(key, e.key)
		if by == BySubnet {
			d *= float64(e.weight())
		}
		if len(best) == count && d >= best[count-1].distance || e.State == Unreachable || b.purging && !e.alive() {
			continue
		}
		i, _ := slices.BinarySearchFunc(best, d, func(r ranked, d float64) int { return cmp.Compare(r.distance, d) })
		best = slices.Insert(best, i, ranked{e, d})
		best = best[:min(len(best), count)]
	}
	near := make([]Server, len(best))
	for i, r := range best {
		near[i] = r.Server
	}
	return near
}
