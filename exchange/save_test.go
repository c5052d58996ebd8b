package exchange_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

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

// fullStore takes a number of blocks, and then none.
type fullStore struct {
	blockstore.Store
	room atomic.Int64
}

func (s *fullStore) Put(ctx context.Context, blocks ...block.Block) error {
	if s.room.Add(-int64(len(blocks))) < 0 {
		return errors.New("disk is full")
	}
	return s.Store.Put(ctx, blocks...)
}

// A reader whose cache is full still acknowledges leaves, or the sender would wait for each reply's timeout.
func TestFullStoreDoesNotStallTheSender(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		const size, rate = 20 << 20, 100 * mbit
		store := blockstore.NewMem()
		root := file(t, store, 1, size, 1<<20)
		seed, h := w.host(rate, rate), w.host(rate, rate)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})
		mine := &fullStore{Store: blockstore.NewMem()}
		mine.room.Store(4)
		s := w.run(h, exchange.Options{Store: mine, Links: linksOf}).Session(w.ctx)
		connect(t, h, seed)
		synctest.Wait()
		began := time.Now()
		s.FetchDAG(root, exchange.FetchOptions{Sequential: true})
		getAll(w.ctx, t, s, []cid.Cid{root})
		for _, c := range leavesOf(t, store, root) {
			getAll(w.ctx, t, s, []cid.Cid{c})
		}
		// A leaf that was fetched ahead and dropped comes a second time.
		if took, bound := time.Since(began), 2*time.Second*size*8/rate; took > bound*3/2 {
			t.Errorf("took %v, where the link needs %v for two copies", took, bound)
		}
	})
}

// tightStore has room only for small blocks. Its Put is slow, so that the blocks of several sessions share one.
type tightStore struct {
	blockstore.Store
	blockSizeMax int // bytes
}

func (s tightStore) Put(ctx context.Context, blocks ...block.Block) error {
	<-time.After(time.Second)
	if slices.ContainsFunc(blocks, func(b block.Block) bool { return b.Size() > s.blockSizeMax }) {
		return errors.New("disk is full")
	}
	return s.Store.Put(ctx, blocks...)
}

func TestBlockThatFitsIsStoredBesideOnesThatDoNot(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		film, pictures := fill(t, store, 30, 20_000), fill(t, store, 30, 2000)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: store})
		mine := tightStore{blockstore.NewMem(), 2000}
		x := w.run(h, exchange.Options{Store: mine})
		connect(t, h, seed)

		watching, pinning := x.Session(w.ctx), x.Session(w.ctx)
		getAll(w.ctx, t, watching, film)
		getAll(w.ctx, t, pinning, pictures)
		if err := watching.Flush(w.ctx); err == nil {
			t.Error("Flush reports no failure, although the film is not stored")
		}
		for i, c := range pictures {
			if _, err := mine.Size(w.ctx, c); err != nil {
				t.Fatalf("picture %d: %v", i, err)
			}
		}
	})
}
