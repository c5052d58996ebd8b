package files

import (
	"testing"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node"
)

func TestABlockOnItsWayToTheStoreKeepsTheRepo(t *testing.T) {
	none := node.Stats{Store: &disk.Stats{}, Exchange: &exchange.Stats{}}
	unsaved := node.Stats{Store: &disk.Stats{}, Exchange: &exchange.Stats{UnsavedBlocks: 1}}
	stored := node.Stats{Store: &disk.Stats{Blocks: 1}, Exchange: &exchange.Stats{}}
	for _, c := range []struct {
		name     string
		readings []node.Stats
		want     bool
	}{
		{"nothing has arrived", []node.Stats{none, none}, true},
		{"a slow disk", []node.Stats{unsaved, unsaved}, false},
		{"stored during the first reading", []node.Stats{none, stored}, false},
	} {
		next := func() node.Stats {
			reading := c.readings[0]
			c.readings = c.readings[1:]
			return reading
		}
		if got := hasNoBlocks(next); got != c.want {
			t.Errorf("%s: the repo counts as empty: %t, want %t", c.name, got, c.want)
		}
	}
}
