package exchange_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// updateCrowd has n receivers update a file at once. It returns the bytes that the sender has sent, and the time.
// Unless trustsAll is set, their older version trusts only the sender.
func updateCrowd(t *testing.T, n int, trustsAll bool) (sent int64, took time.Duration) {
	old := randomBytes(1, 8<<20)
	next := slices.Clone(old)
	for at := 5000; at < len(next)-1000; at += 12_000 {
		copy(next[at:], randomBytes(byte(at), 200))
	}

	inWorld(t, 50*time.Millisecond, func(w *world) {
		u := newUpdate(t, w, next)
		hosts, stores := []host.Host{u.seed}, make(map[*exchange.Exchange]blockstore.Store)
		for range n {
			h, store := w.host(20*mbit, 100*mbit), blockstore.NewMem()
			stores[w.run(h, exchange.Options{Store: store, Links: linksOf})] = store
			for _, other := range hosts {
				connect(t, h, other)
			}
			hosts = append(hosts, h)
		}

		began := time.Now()
		var receiving sync.WaitGroup
		for x := range stores {
			s := x.Session(w.ctx)
			s.Reuse(olderOf(old, func(p peer.ID) bool { return trustsAll || p == u.seed.ID() }))
			s.FetchDAG(u.root, exchange.FetchOptions{})
			receiving.Go(func() { getAll(w.ctx, t, s, leavesOf(t, u.theirs, u.root)) })
		}
		receiving.Wait()
		sent, took = u.sender.Stats().Swarm.BytesOut, time.Since(began)
	})
	return sent, took
}

func TestCrowdSharesAnUpdate(t *testing.T) {
	one, alone := updateCrowd(t, 1, false)
	for _, trustsAll := range []bool{true, false} {
		eight, took := updateCrowd(t, 8, trustsAll)
		t.Logf("trusts all: %t; %.2f times %d bytes, in %v; one receiver takes %v", trustsAll, float64(eight)/float64(one), one, took, alone)
		if eight > one*3/2 || took > 8*alone {
			t.Errorf("trusts all: %t; want at most 1.5 times the bytes and the time of eight in a row", trustsAll)
		}
	}
}
