package exchange_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestReadersPassOnSlicesOfUnfinishedLeaves(t *testing.T) {
	t.Run("downloads", func(t *testing.T) {
		expectSlicing(t, func(w *world, x *exchange.Exchange) []*exchange.Session {
			return []*exchange.Session{x.Session(w.ctx)}
		})
	})
	t.Run("two visitors at each gateway", func(t *testing.T) {
		expectSlicing(t, func(w *world, x *exchange.Exchange) []*exchange.Session {
			visitors := []*exchange.Session{x.Session(w.ctx), x.Session(w.ctx)}
			for _, s := range visitors {
				s.Avoid(func(peer.ID) bool { return false })
			}
			return visitors
		})
	})
}

// expectSlicing has a few readers fetch one file, each in the sessions that open returns.
func expectSlicing(t *testing.T, open func(*world, *exchange.Exchange) []*exchange.Session) {
	const size, readers = 2<<20 + 1000, 3
	inWorld(t, 50*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		root := file(t, store, 1, size, 1<<20)
		leaves := must.Get(linksOf(must.Get(store.Get(w.ctx, root))))
		hosts := []host.Host{w.host(5*mbit, 100*mbit)}
		w.run(hosts[0], exchange.Options{Store: store, Links: linksOf})

		var early atomic.Int64
		var sessions []*exchange.Session
		for range readers {
			h, own := w.host(5*mbit, 100*mbit), blockstore.NewMem()
			o := exchange.Options{Store: own, Links: linksOf, Ban: func(p peer.ID) { t.Errorf("%s is banned", p) }}
			o.OnSend = func(_ peer.ID, c cid.Cid, size int) func() {
				if _, err := own.Size(w.ctx, c); err != nil {
					early.Add(int64(size))
				}
				return nil
			}
			sessions = append(sessions, open(w, w.run(h, o))...)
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
		if early.Load() < size/4 {
			t.Errorf("%d bytes of unfinished leaves were passed on, want at least %d", early.Load(), size/4)
		}
	})
}
