package exchange_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
)

// copyingStore stores copies of blocks, and notes the memory in which they came.
type copyingStore struct {
	blockstore.Store
	onPut func(cid.Cid)

	mu      sync.Mutex
	puts    int
	buffers map[*byte]bool
}

func (s *copyingStore) Put(ctx context.Context, blocks ...block.Block) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range blocks {
		s.puts++
		s.buffers[&b.RawData()[0]] = true
		s.onPut(b.Cid())
		own, err := block.Verify(b.Cid(), bytes.Clone(b.RawData()))
		if err != nil {
			return err
		}
		if err := s.Store.Put(ctx, own); err != nil {
			return err
		}
	}
	return nil
}

// TestRecycling: leaves share their memory only if the store copies them, and a block that a caller holds never changes.
func TestRecycling(t *testing.T) {
	const keptEvery = 10
	source := blockstore.NewMem()
	root := file(t, source, 1, 40<<20, 128<<10)
	node, _ := source.Get(t.Context(), root)
	leaves, err := linksOf(node)
	if err != nil {
		t.Fatal(err)
	}
	for _, copies := range []bool{true, false} {
		t.Run(fmt.Sprint("copies=", copies), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			kept := make(chan block.Block, len(leaves))
			store := &copyingStore{Store: blockstore.NewMem(), buffers: make(map[*byte]bool)}
			seed, h := loopback(t), loopback(t)
			run(t, seed, exchange.Options{Store: source, Links: linksOf})
			x := run(t, h, exchange.Options{Store: store, StoreCopies: copies, Links: linksOf}.WithUnsavedSizeMax(8<<20))
			store.onPut = func(c cid.Cid) {
				if store.puts%keptEvery == 0 {
					b, _ := x.Unsaved(c)
					kept <- b
				}
			}
			connect(t, h, seed)
			s := x.Session(ctx)
			s.FetchDAG(root, exchange.FetchOptions{})
			var gets errgroup.Group
			for i, c := range leaves {
				gets.Go(func() error {
					if i%keptEvery != 0 {
						_, err := adapter.Of(s).GetOnLoan(ctx, c, recycle.Discarding())
						return err
					}
					b, err := s.Get(ctx, c)
					kept <- b
					return err
				})
			}
			if err := gets.Wait(); err != nil {
				t.Fatal(err)
			}
			if err := s.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			for range len(kept) {
				b := <-kept
				if _, err := block.Verify(b.Cid(), b.RawData()); err != nil {
					t.Errorf("a held block has changed: %v", err)
				}
			}
			if reused := len(store.buffers) < store.puts; reused != copies {
				t.Errorf("%d blocks came in %d buffers", store.puts, len(store.buffers))
			}
		})
	}
}
