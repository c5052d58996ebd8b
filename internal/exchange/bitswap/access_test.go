package bitswap_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestChaosWithPermissions is TestChaos while permissions come and go. A want must never be sent
// to, nor a block served to, a peer that is not permitted at that moment.
func TestChaosWithPermissions(t *testing.T) {
	for seed := range testbed.Size[uint64](15, 60) {
		s := newSim(t, seed)
		c := newChaos(s, true, 1+s.Rand.IntN(8))
		c.cids = s.blocks(24, 2000, c.n)
		permitted := make(map[peer.ID]bool)
		may := func(p peer.ID) bool { return permitted[p] }
		c.n.Engine = engine.New(engine.Options{Seed: seed, Search: true, MayServe: func(p peer.ID, _ cid.Cid) bool { return may(p) }})
		c.watch = func(a any) {
			switch a := a.(type) {
			case bitswap.Send:
				if !may(a.Peer) && (len(a.Haves) > 0 || slices.ContainsFunc(a.Entries, func(e bitswap.Entry) bool { return !e.Cancel })) {
					t.Fatalf("seed %d: %+v", seed, a)
				}
			case bitswap.Serve:
				if !may(a.Peer) {
					t.Fatalf("seed %d: %+v", seed, a)
				}
			}
		}
		c.filter = func(e any) bool {
			if w, ok := e.(fetch.Want); ok {
				c.step(fetch.Restrict{Session: w.Session, May: may})
			}
			_, isAsk := e.(bitswap.Ask) // its caller is responsible for it
			return !isAsk
		}
		for range 100 {
			c.After(time.Duration(c.Rand.Int64N(int64(10*time.Second))), c.disturb)
			c.After(time.Duration(c.Rand.Int64N(int64(20*time.Second))), func() {
				c.step(engine.Wake{})
				p := c.somePeer()
				permitted[p] = !c.oneIn(3)
				c.step(engine.Reconsider{Peers: []peer.ID{p}[:c.Rand.IntN(2)]})
			})
		}
		c.runToEnd(seed)
	}
}
