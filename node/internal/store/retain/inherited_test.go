package retain

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// fixedSet is a root set of a kind with the given roots.
type fixedSet struct {
	RootSet
	kind  string
	roots []Root
}

func (s *fixedSet) Kind() string                                        { return s.kind }
func (s *fixedSet) Roots(context.Context) ([]Root, error)               { return s.roots, nil }
func (s *fixedSet) Saved(context.Context, ds.Batching) ([]Saved, error) { return nil, nil }

// dyingState loses every write after the first few, as the state of a killed process does.
type dyingState struct {
	ds.Datastore
	writes int
}

var errDead = errors.New("dead")

func (s *dyingState) Put(ctx context.Context, key ds.Key, value []byte) error {
	if s.writes--; s.writes < 0 {
		return errDead
	}
	return s.Datastore.Put(ctx, key, value)
}

func collectorOf(store blockstore.Store, state ds.Datastore, sets ...RootSet) *Collector {
	k := New(Options{Store: store, State: state})
	for _, set := range sets {
		k.Add(set)
	}
	return k
}

// survivesRemove removes what is below b, as the withdrawal of a share does, and reports whether b stays.
func survivesRemove(t *testing.T, k *Collector, b block.Block) bool {
	t.Helper()
	must.Succeed(t, k.Remove(t.Context(), b.Cid()))
	_, err := k.Store().Size(t.Context(), b.Cid())
	return err == nil
}

func TestUnreferencedBlocksAreInheritedUntilGC(t *testing.T) {
	ctx, store, state := t.Context(), blockstore.NewMem(), ds.NewMapDatastore()
	blocks := storetest.NewBlocks(t, 3, 20)
	unpinned, pinned, later := blocks[0], blocks[1], blocks[2]
	must.Succeed(t, store.Put(ctx, unpinned, pinned))
	pins := &fixedSet{kind: "pin", roots: []Root{{Cid: pinned.Cid(), Partial: true}}}
	must.Succeed(t, collectorOf(store, state, pins).Register(ctx))

	must.Succeed(t, store.Put(ctx, later))
	pins.roots = nil
	k := collectorOf(store, state, pins) // the next start
	must.Succeed(t, k.Register(ctx))
	_, err := k.GC(ctx, true)
	must.Succeed(t, err)
	if !survivesRemove(t, k, unpinned) {
		t.Error("an inherited block is gone without a GC")
	}
	if survivesRemove(t, k, pinned) || survivesRemove(t, k, later) {
		t.Error("a block is inherited that was pinned at the migration, or came later")
	}
	if res, err := k.GC(ctx, false); err != nil || res.Removed != 1 {
		t.Errorf("GC: %+v, %v; want the inherited block removed", res, err)
	}
	must.Succeed(t, store.Put(ctx, unpinned))
	if survivesRemove(t, k, unpinned) {
		t.Error("a block is still inherited after GC")
	}
}

func TestRegisterIsCompletedAfterDeathAtEveryWrite(t *testing.T) {
	ctx, store := t.Context(), blockstore.NewMem()
	must.Succeed(t, store.Put(ctx, storetest.NewBlocks(t, pageSize/keySize+1, 20)...)) // two pages
	for writes := 0; ; writes++ {
		state := ds.NewMapDatastore()
		dying := collectorOf(store, &dyingState{state, writes})
		err := dying.Register(ctx)
		if err != nil && !errors.Is(dying.markInherited(ctx, new(dag.Set)), errDead) {
			t.Errorf("after %d writes: blocks may be evicted without the list", writes)
		}
		marked := new(dag.Set)
		must.Succeed(t, collectorOf(store, state).markInherited(ctx, marked))
		if marked.Len() != pageSize/keySize+1 {
			t.Errorf("after %d writes: %d blocks are inherited", writes, marked.Len())
		}
		if err == nil {
			if writes != 3 {
				t.Errorf("%d writes, want two pages and the manifest", writes)
			}
			return
		}
	}
}

func TestUnknownKindStopsCollection(t *testing.T) {
	ctx, store, state := t.Context(), blockstore.NewMem(), ds.NewMapDatastore()
	pins := &fixedSet{kind: "pin"}
	must.Succeed(t, collectorOf(store, state, pins).Register(ctx))
	must.Succeed(t, collectorOf(store, state, pins, &fixedSet{kind: "folder"}).Register(ctx)) // a later build
	b := storetest.NewBlocks(t, 1, 20)[0]
	must.Succeed(t, store.Put(ctx, b))

	k := collectorOf(store, state, pins)
	must.Succeed(t, k.Register(ctx))
	_, gcErr := k.GC(ctx, false)
	_, markErr := k.mark(ctx, nil) // eviction begins with it
	_, savedErr := k.Saved(ctx, state)
	for _, err := range []error{gcErr, markErr, savedErr, k.Remove(ctx, b.Cid())} {
		if !errors.Is(err, ErrUnknownKind) || !strings.HasSuffix(err.Error(), ": folder") {
			t.Errorf("%v, want ErrUnknownKind with the kind's name", err)
		}
	}
	if _, err := store.Size(ctx, b.Cid()); err != nil {
		t.Error(err)
	}
}

func TestInheritFromAnotherRepo(t *testing.T) {
	ctx, blocks := t.Context(), storetest.NewBlocks(t, 2, 20)
	early, late := blocks[0], blocks[1]
	format1, migrated, store := ds.NewMapDatastore(), ds.NewMapDatastore(), blockstore.NewMem()
	must.Succeed(t, store.Put(ctx, early))
	must.Succeed(t, collectorOf(store, migrated).Register(ctx))
	for _, state := range []ds.Datastore{format1, migrated} {
		k := collectorOf(blockstore.NewMem(), ds.NewMapDatastore())
		must.Succeed(t, k.Register(ctx))
		must.Succeed(t, k.Store().Put(ctx, blocks...))
		must.Succeed(t, k.Inherit(ctx, state, []cid.Cid{early.Cid(), late.Cid()}))
		if old := state == ds.Datastore(format1); !survivesRemove(t, k, early) || survivesRemove(t, k, late) != old {
			t.Errorf("format 1: %v: the wrong blocks are inherited", old)
		}
	}
}
