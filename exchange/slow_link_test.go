package exchange_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// Downloads that share a slow uplink each wait for their leaf.
func TestDownloadsShareASlowUplink(t *testing.T) {
	const downloads, size, uplink = 4, 1 << 20, 160_000

	inWorld(t, 200*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		seed := w.host(uplink, mbit)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})

		var fetches []func()
		for i := range uint64(downloads) {
			root := file(t, store, i, size, size)
			h, mine := w.host(mbit, mbit), blockstore.NewMem()
			x := w.run(h, exchange.Options{Store: mine, Links: linksOf})
			connect(t, h, seed)
			fetches = append(fetches, func() { fetch(w.ctx, t, x, mine, root) })
		}
		synctest.Wait()

		began := time.Now()
		var running sync.WaitGroup
		for _, f := range fetches {
			running.Go(f)
		}
		running.Wait()

		if took, limit := time.Since(began), linkTime(downloads*size, uplink); took > limit*5/4 {
			t.Errorf("took %v, and the link needs %v", took, limit)
		}
	})
}
