package swarm_test

import (
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

func TestKey(t *testing.T) {
	root, a, b := cidOf(0), cidOf(1), cid.NewCidV0(cidOf(2).Hash())
	key := swarm.NewKey(root, []cid.Cid{b, a, b, cid.Undef})
	if key != swarm.NewKey(root, []cid.Cid{a, b}) {
		t.Error("order or repeats of the stops change the key")
	}
	if key == swarm.NewKey(root, []cid.Cid{a}) {
		t.Error("different stops give the same key")
	}
	if swarm.NewKey(root, nil) != (swarm.Key{Root: root}) {
		t.Error("without stops the key is not that of the whole DAG")
	}
	if got := key.Stops(); !slices.Equal(got, []cid.Cid{a, b}) {
		t.Errorf("stops are %v, want %v and %v", got, a, b)
	}
}
