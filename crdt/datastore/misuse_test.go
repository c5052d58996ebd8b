package datastore_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/crdt/datastore"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

func TestZeroValues(t *testing.T) {
	ctx, k, zero := t.Context(), ds.NewKey("k"), new(datastore.Datastore)
	last := func(_ any, err error) error { return err }
	doc, _ := pair(t)
	for name, err := range map[string]error{
		"nil document":  last(datastore.New(ctx, nil, datastore.Options{})),
		"zero document": last(datastore.New(ctx, new(replica.Doc), datastore.Options{})),
		"nil filter":    last(open(t, doc, datastore.Options{}).Query(ctx, query.Query{Filters: []query.Filter{nil}})),
		"Put":           zero.Put(ctx, k, nil),
		"Delete":        zero.Delete(ctx, k),
		"Get":           last(zero.Get(ctx, k)),
		"Has":           last(zero.Has(ctx, k)),
		"GetSize":       last(zero.GetSize(ctx, k)),
		"Query":         last(zero.Query(ctx, query.Query{})),
		"Batch":         last(zero.Batch(ctx)),
		"Sync":          zero.Sync(ctx, k),
		"Close":         zero.Close(),
	} {
		if err == nil || errors.Is(err, ds.ErrNotFound) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// observed is a store that reports each batch.
type observed struct {
	ds.Batching
	onBatch func()
}

func (o *observed) Batch(ctx context.Context) (ds.Batch, error) {
	o.onBatch()
	return o.Batching.Batch(ctx)
}

// A batch whose Commit has failed halfway can be edited and committed again.
func TestBatchAfterFailure(t *testing.T) {
	ctx := t.Context()
	disk := &observed{dssync.MutexWrap(ds.NewMapDatastore()), func() {}}
	r, err := replica.Open(ctx, replica.Options{Store: disk, Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	doc, err := r.CreatePublic(ctx, "")
	if err != nil {
		t.Fatal(err)
	}
	store := open(t, doc, datastore.Options{})
	b, err := store.Batch(ctx)
	key := func(i int) ds.Key { return ds.NewKey(fmt.Sprint(i)) }
	for i := range 3 { // a commit each
		err = errors.Join(err, b.Put(ctx, key(i), make([]byte, 200<<10)))
	}
	if err != nil {
		t.Fatal(err)
	}
	halfway, cancel := context.WithCancel(ctx)
	disk.onBatch = cancel
	if err := b.Commit(halfway); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	if err := errors.Join(b.Put(ctx, key(0), []byte("a")), b.Put(ctx, key(2), []byte("bc")), b.Commit(ctx)); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int{1, 200 << 10, 2} {
		if size, err := store.GetSize(ctx, key(i)); size != want {
			t.Errorf("key %d has %d bytes, %v; want %d", i, size, err, want)
		}
	}
}
