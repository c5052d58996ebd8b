package exchange_test

import (
	"context"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// busyStore takes a minute for a Put, as a store may that has to make room first.
type busyStore struct{ blockstore.Store }

func (s busyStore) Put(ctx context.Context, blocks ...block.Block) error {
	select {
	case <-time.After(time.Minute):
		return s.Store.Put(ctx, blocks...)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestBusyStore: a slow store loses no block while the exchange runs, and does not hold up its end.
func TestBusyStore(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		cids := fill(t, store, 2, 2000)
		seed, h := w.host(10*mbit, 10*mbit), w.host(10*mbit, 10*mbit)
		w.run(seed, exchange.Options{Store: store})
		var ending time.Time
		w.ends = append(w.ends, func() {
			if took := time.Since(ending); took > 15*time.Second {
				t.Errorf("the exchange took %v to end", took)
			}
		})
		s := w.run(h, exchange.Options{Store: busyStore{blockstore.NewMem()}}).Session(w.ctx)
		connect(t, h, seed)
		getAll(w.ctx, t, s, cids[:1])
		if err := s.Flush(w.ctx); err != nil {
			t.Error(err)
		}
		getAll(w.ctx, t, s, cids[1:])
		ending = time.Now()
	})
}
