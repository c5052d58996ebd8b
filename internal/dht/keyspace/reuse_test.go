package keyspace_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// Walking many keys in order takes lookups in proportion to the peers, not to the keys.
func TestLookupsAreReused(t *testing.T) {
	keys := func(name string, count int) (list []keyspace.Key) {
		for i := range count {
			list = append(list, keyspace.Of(fmt.Append(nil, name, i)))
		}
		slices.SortFunc(list, keyspace.Compare)
		return list
	}
	peers, lookups := keys("peer", 500), 0
	var region keyspace.Region
	var found []keyspace.Key
	for _, key := range keys("cid", 5000) {
		slices.SortFunc(peers, func(a, b keyspace.Key) int { return keyspace.CompareDistance(key, a, b) })
		if region.Exact(key) < 10 {
			found = slices.Clone(peers[:20])
			region = keyspace.NewRegion(key, found, 20)
			lookups++
		}
		for rank, i := range region.Nearest(key)[:region.Exact(key)] {
			if found[i] != peers[rank] {
				t.Fatalf("peer %d of key %x is called certain, and is wrong", rank, key)
			}
		}
	}
	if lookups > len(peers)/5 {
		t.Errorf("%d lookups among %d peers", lookups, len(peers))
	}
}
