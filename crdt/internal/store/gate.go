package store

import (
	"context"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
)

// gate guards the operations that this package uses of a datastore. Closing its lifetime waits for
// those under way and refuses later ones, so the owner can close the datastore although calls, and
// documents that At has returned, outlive the replica. No operation is cancelled: a write that
// has begun has a definite result.
type gate struct {
	ds.Batching
	life *lifetime.Lifetime
}

// Gate returns a datastore that refuses operations once life is closed.
func Gate(d ds.Batching, life *lifetime.Lifetime) ds.Batching { return gate{d, life} }

// pass runs one operation, unless life is over.
func pass(life *lifetime.Lifetime, f func() error) error {
	_, call, err := life.Admit(context.Background())
	if err != nil {
		return err
	}
	defer call.End(nil)
	return f()
}

func (g gate) Get(ctx context.Context, k ds.Key) (value []byte, err error) {
	err = pass(g.life, func() (err error) { value, err = g.Batching.Get(ctx, k); return err })
	return value, err
}

func (g gate) Put(ctx context.Context, k ds.Key, value []byte) error {
	return pass(g.life, func() error { return g.Batching.Put(ctx, k, value) })
}

func (g gate) Delete(ctx context.Context, k ds.Key) error {
	return pass(g.life, func() error { return g.Batching.Delete(ctx, k) })
}

// Query counts as under way until its results are closed.
func (g gate) Query(ctx context.Context, q query.Query) (query.Results, error) {
	_, call, err := g.life.Admit(context.Background())
	if err != nil {
		return nil, err
	}
	results, err := g.Batching.Query(ctx, q)
	if err != nil {
		call.End(nil)
		return nil, err
	}
	return gatedResults{results, call}, nil
}

type gatedResults struct {
	query.Results
	call *lifetime.Call
}

func (r gatedResults) Close() error {
	defer r.call.End(nil)
	return r.Results.Close()
}

func (g gate) Batch(ctx context.Context) (ds.Batch, error) {
	b := gatedBatch{life: g.life}
	err := pass(g.life, func() (err error) { b.batch, err = g.Batching.Batch(ctx); return err })
	return b, err
}

type gatedBatch struct {
	batch ds.Batch
	life  *lifetime.Lifetime
}

func (b gatedBatch) Put(ctx context.Context, k ds.Key, value []byte) error {
	return pass(b.life, func() error { return b.batch.Put(ctx, k, value) })
}

func (b gatedBatch) Delete(ctx context.Context, k ds.Key) error {
	return pass(b.life, func() error { return b.batch.Delete(ctx, k) })
}

func (b gatedBatch) Commit(ctx context.Context) error {
	return pass(b.life, func() error { return b.batch.Commit(ctx) })
}
