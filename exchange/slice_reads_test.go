package exchange_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// meteredStore counts the bytes that are read from it.
type meteredStore struct {
	blockstore.Store
	read atomic.Int64
}

func (s *meteredStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.Store.Get(ctx, c)
	s.read.Add(int64(b.Size()))
	return b, err
}

func TestASeedReadsALeafOnceForAllItsSlices(t *testing.T) {
	const size, leafSize, readers = 2 << 20, 1 << 20, 3
	inWorld(t, 50*time.Millisecond, func(w *world) {
		mem := blockstore.NewMem()
		root := file(t, mem, 1, size, leafSize)
		leaves := must.Get(linksOf(must.Get(mem.Get(w.ctx, root))))
		store := &meteredStore{Store: mem}

		var slices, wholes atomic.Int64
		hosts := []host.Host{w.host(5*mbit, 100*mbit)}
		w.run(hosts[0], exchange.Options{Store: store, Links: linksOf, OnSend: func(_ peer.ID, c cid.Cid, size int) func() {
			if size == leafSize {
				wholes.Add(1)
			} else if c != root {
				slices.Add(1)
			}
			return nil
		}})

		var sessions []*exchange.Session
		for range readers {
			h := w.host(5*mbit, 100*mbit)
			sessions = append(sessions, w.run(h, exchange.Options{Store: blockstore.NewMem(), Links: linksOf}).Session(w.ctx))
			for _, other := range hosts {
				connect(t, h, other)
			}
			hosts = append(hosts, h)
		}
		var reading sync.WaitGroup
		for _, s := range sessions {
			s.FetchDAG(root, exchange.FetchOptions{})
			reading.Go(func() { getAll(w.ctx, t, s, leaves) })
		}
		reading.Wait()

		// A leaf that travels whole has a read of its own.
		reads := store.read.Load()/leafSize - wholes.Load()
		if reads != int64(len(leaves)) || slices.Load() < 10*reads {
			t.Errorf("%d leaves were read %d times for %d slices", len(leaves), reads, slices.Load())
		}
	})
}
