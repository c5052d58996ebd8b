package retain

import (
	"errors"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestABlockIsGoneOnceNoSegmentHasIt(t *testing.T) {
	ctx := t.Context()
	store, err := disk.Open(t.TempDir(), disk.Options{})
	must.Succeed(t, err)
	defer store.Close()
	k := New(Options{Store: store, Disk: store})
	must.Succeed(t, k.Register(ctx))

	blocks := storetest.NewBlocks(t, 5, 100)
	compacted, lingering := blocks[0].Cid(), blocks[1].Cid()
	must.Succeed(t, errors.Join(k.store.Put(ctx, blocks[0]), k.Discard(ctx, []cid.Cid{compacted})))
	must.Succeed(t, errors.Join(k.store.Put(ctx, blocks[1:]...), k.Discard(ctx, []cid.Cid{lingering})))
	if store.Stats().Blocks != 3 {
		t.Fatalf("%d blocks are left, want 3", store.Stats().Blocks)
	}
	if got := k.Gone(ctx, []cid.Cid{compacted, lingering}); !slices.Equal(got, []cid.Cid{compacted}) {
		t.Errorf("%v are gone, want %s", got, compacted)
	}
}
