package skeleton_test

import (
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestKey(t *testing.T) {
	cidOf := func(i byte) cid.Cid { return must.Get(block.New([]byte{i}, block.Prefix{Codec: cid.Raw})).Cid() }
	root, a, b := cidOf(0), cidOf(1), cid.NewCidV0(cidOf(2).Hash())
	key := skeleton.NewKey(root, []cid.Cid{b, a, b, cid.Undef})
	if key != skeleton.NewKey(root, []cid.Cid{a, b}) {
		t.Error("order or repeats of the stops change the key")
	}
	if key == skeleton.NewKey(root, []cid.Cid{a}) {
		t.Error("different stops give the same key")
	}
	if skeleton.NewKey(root, nil) != (skeleton.Key{Root: root}) {
		t.Error("without stops the key is not that of the whole DAG")
	}
	if got := key.Stops(); !slices.Equal(got, []cid.Cid{a, b}) {
		t.Errorf("stops are %v, want %v and %v", got, a, b)
	}
}
