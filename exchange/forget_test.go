package exchange_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A reader whose store is smaller than a film evicts its beginning. The seed must not take that reader for a copy.
func TestSeedCountsNoForgottenLeaf(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		theirs, mine := blockstore.NewMem(), blockstore.NewMem()
		root, leaves := fileOf(t, theirs, 8, 100_000)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		sender, x := w.run(seed, exchange.Options{Store: theirs, Links: linksOf}), w.run(h, exchange.Options{Store: mine, Links: linksOf})
		connect(t, h, seed)
		elsewhere := func() int {
			time.Sleep(time.Second) // of virtual time, for the announcements
			have, _ := sender.Elsewhere(root.Cid())
			return have
		}

		ctx, end := context.WithCancel(w.ctx)
		defer end()
		s := x.Session(ctx)
		s.FetchDAG(root.Cid(), exchange.FetchOptions{})
		getAll(ctx, t, s, leaves)
		if have := elsewhere(); have != 8 {
			t.Fatalf("the seed counts %d of 8 leaves", have)
		}

		must.Do(mine.Delete(ctx, leaves[:3]...))
		x.Forget(ctx, leaves[:3]...)
		if have := elsewhere(); have != 5 {
			t.Errorf("the seed counts %d leaves, of which 5 are left", have)
		}
		end()
		if have := elsewhere(); have == 8 {
			t.Error("the end of the download has made it a copy again")
		}
	})
}

func TestForgottenLeafIsTakenBack(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		theirs := blockstore.NewMem()
		root, leaves := fileOf(t, theirs, 3, 100_000)
		h := w.host(100*mbit, 100*mbit)
		x, p := w.run(h, exchange.Options{Store: theirs, Links: linksOf}), play(w, h)
		p.say(p.out, frame.Open{Channel: 1, Root: root.Cid()})
		hear[frame.Have](p)

		x.Forget(w.ctx, leaves[1])
		if miss := hear[frame.Miss](p); miss.Reason != frame.MissGone || !slices.Equal(miss.Ranges, []frame.Range{{First: 1, Count: 1}}) {
			t.Errorf("the peer hears %+v", miss)
		}
		x.Announce(leaves[1])
		if have := hear[frame.Have](p); !frame.InRanges(have.Ranges, 1) {
			t.Errorf("once it is back, the peer hears %+v", have)
		}
	})
}
