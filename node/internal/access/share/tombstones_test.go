package share

import (
	"strconv"
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestOldestTombstonesGoFirst(t *testing.T) {
	stones, at := &tombstones{state: ds.NewMapDatastore(), known: make(map[string]bool)}, make(map[string]int64)
	for i := range tombstonesMax + 2 {
		at[strconv.Itoa(i)] = int64(i)
	}
	must.Get(stones.add(t.Context(), at))

	left := must.Get(stones.trim(t.Context(), map[string]int64{"0": 0}))
	if left != tombstonesMax || !stones.has("0") || stones.has("1") || stones.has("2") || !stones.has("3") {
		t.Errorf("%d are left, and not the spared one with the latest", left)
	}
}
