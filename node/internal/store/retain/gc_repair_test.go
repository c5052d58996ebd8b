package retain

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The sweep's deletion starts a merge that loses the index's tables. The compaction then rebuilds the index from the
// segments, which still have the deleted blocks.
func TestGCRemovesBlocksThatARepairBringsBack(t *testing.T) {
	const tables = 6 // each Close adds one, and the next write merges so many
	ctx := t.Context()
	dir := t.TempDir()
	table := func(n int) string { return filepath.Join(dir, "index", fmt.Sprintf("%06d.sst", n)) }
	blocks := storetest.NewBlocks(t, tables, 100)
	for _, b := range blocks {
		store, err := disk.Open(dir, disk.Options{})
		must.Succeed(t, err)
		must.Succeed(t, errors.Join(store.Put(ctx, b), store.Close()))
	}
	store, err := disk.Open(dir, disk.Options{})
	must.Succeed(t, err)
	defer store.Close()
	must.Succeed(t, os.WriteFile(table(tables+1), nil, 0o600)) // so the merge cannot create it
	k := New(Options{Store: store, Disk: store})
	must.Succeed(t, k.Register(ctx))
	kept, garbage := blocks[0], blocks[1:]
	defer k.store.Hold(kept.Cid())()

	awaitMerge := func(cid.Cid) {
		for _, err := os.Stat(table(tables)); err == nil; _, err = os.Stat(table(tables)) {
			runtime.Gosched()
		}
	}
	res, err := k.GCEach(ctx, false, awaitMerge)
	must.Succeed(t, err)
	if store.Repairs() != 1 {
		t.Errorf("%d repairs, want 1", store.Repairs())
	}
	if left := store.Stats().Blocks; left != 1 || res.Removed != len(garbage) {
		t.Errorf("%d of %d blocks count as removed, and %d are left; want 1", res.Removed, len(garbage), left)
	}
}

// damagedIndex is a store whose first listings fail.
type damagedIndex struct {
	blockstore.Store
	failures int // still to come
}

func (s *damagedIndex) All(ctx context.Context) iter.Seq2[cid.Cid, error] {
	if s.failures == 0 {
		return s.Store.All(ctx)
	}
	s.failures--
	return func(yield func(cid.Cid, error) bool) { yield(cid.Undef, disk.ErrIndex) }
}

func TestGCGivesUpOnAnIndexThatStaysDamaged(t *testing.T) {
	ctx := t.Context()
	store := &damagedIndex{Store: blockstore.NewMem()}
	k := New(Options{Store: store})
	if err := errors.Join(k.Register(ctx), store.Put(ctx, storetest.NewBlock(t, 1, 100))); err != nil {
		t.Fatal(err)
	}
	store.failures = 2*passesMax - 1
	if _, err := k.GCEach(ctx, false, func(cid.Cid) {}); !errors.Is(err, disk.ErrIndex) || store.failures != passesMax-1 {
		t.Fatalf("gc returned %v with %d failures left, want ErrIndex after %d passes", err, store.failures, passesMax)
	}
	if res, err := k.GCEach(ctx, false, func(cid.Cid) {}); err != nil || res.Removed != 1 {
		t.Errorf("gc whose last pass is undisturbed removed %d blocks, with the error %v; want 1", res.Removed, err)
	}
}
