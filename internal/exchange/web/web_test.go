package web_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/web"
)

// client is a node whose lookups find URLs. The test answers its Gets.
type client struct {
	*exchangetest.Network
	n      *exchangetest.Node
	blocks map[cid.Cid]block.Block
	gets   map[uint64]web.Get // that have not ended
}

// newClient begins session 1, which wants count blocks, and runs until the first Get.
func newClient(t *testing.T, count int, urls ...string) *client {
	c := &client{Network: exchangetest.New(1), blocks: make(map[cid.Cid]block.Block), gets: make(map[uint64]web.Get)}
	c.OnError = func(err error) { t.Fatal(err) }
	c.n = c.Add(exchangetest.Options{Search: true})
	c.n.Do = func(action any) {
		switch a := action.(type) {
		case fetch.Find:
			c.After(0, func() { c.n.Step(web.Providers{Cid: a.Cid, URLs: urls}) })
		case web.Get:
			c.gets[a.Seq] = a
		case web.Stop:
			if _, ok := c.gets[a.Seq]; !ok {
				t.Errorf("Get %d is stopped after its end", a.Seq)
			}
			delete(c.gets, a.Seq)
		}
		c.n.Carry(action)
	}

	want := fetch.Want{Session: 1}
	for range count {
		b := c.Block(100)
		c.blocks[b.Cid()], want.Cids = b, append(want.Cids, b.Cid())
	}
	c.n.Step(want)
	if !c.awaitGet(time.Second) {
		t.Fatal("no URL is asked")
	}
	return c
}

func (c *client) awaitGet(within time.Duration) bool {
	return c.Run(within, func() bool { return len(c.gets) > 0 })
}

func (c *client) oldest() web.Get { return c.gets[slices.Min(slices.Collect(maps.Keys(c.gets)))] }

// answer ends the oldest Get.
func (c *client) answer(got web.Got) {
	got.Seq = c.oldest().Seq
	delete(c.gets, got.Seq)
	c.n.Step(got)
}

func (c *client) deliver() { c.answer(web.Got{Block: c.blocks[c.oldest().Cid]}) }

func TestGetsWaitForRoomAtAURL(t *testing.T) {
	const count, requestsMax = 100, 16
	c := newClient(t, count, "a")
	most := 0
	for c.awaitGet(time.Second) {
		most = max(most, len(c.gets))
		c.Run(time.Millisecond, nil)
		c.deliver()
	}
	if len(c.n.Store) != count || most != requestsMax {
		t.Errorf("%d of %d blocks have come, by up to %d Gets at a time", len(c.n.Store), count, most)
	}
}

func TestAFailureMovesTheWantToAnotherURL(t *testing.T) {
	for _, failure := range []web.Got{{Lacks: true}, {}} {
		t.Run(fmt.Sprint("lacks ", failure.Lacks), func(t *testing.T) {
			c := newClient(t, 1, "a", "b")
			first := c.oldest().URL
			c.answer(failure)
			if !c.awaitGet(time.Second) || c.oldest().URL == first {
				t.Fatalf("after %s has failed the Gets are %v", first, c.gets)
			}

			c.answer(failure)
			if c.awaitGet(time.Minute) || c.Tally.Failed != 1 {
				t.Errorf("after both have failed the Gets are %v, and %d wants were given up", c.gets, c.Tally.Failed)
			}
		})
	}
}

func TestAURLIsAskedAgainWhenItSays(t *testing.T) {
	const pause = 5 * time.Second
	c := newClient(t, 1, "a")
	c.answer(web.Got{RetryAt: c.Now().Add(pause)})
	if c.awaitGet(pause-time.Millisecond) || !c.awaitGet(2*time.Second) {
		t.Fatalf("at %v the Gets are %v, want one soon after %v", c.Elapsed(), c.gets, pause)
	}
	c.deliver()
	if len(c.n.Store) != 1 {
		t.Error("the block has not come")
	}
}

// A Get shows no progress, so on a slow line a second one would only halve its speed.
func TestASlowGetIsNotRepeated(t *testing.T) {
	c := newClient(t, 1, "a", "b")
	first := c.oldest()
	c.Run(5*time.Minute, nil)
	if len(c.gets) != 1 || c.oldest() != first {
		t.Fatalf("the Gets are %v, want only %v", c.gets, first)
	}
	c.deliver()
	if len(c.n.Store) != 1 {
		t.Error("the block has not come")
	}
}

func TestAClosedSessionStopsItsGets(t *testing.T) {
	c := newClient(t, 3, "a")
	late := c.oldest()
	c.n.Step(fetch.Close{Session: 1})
	c.n.Step(web.Got{Seq: late.Seq, Block: c.blocks[late.Cid]})
	if err := c.Settle(time.Minute); err != nil || len(c.gets)+len(c.n.Store) > 0 {
		t.Errorf("%d Gets go on, %d blocks were delivered, and the error is %v", len(c.gets), len(c.n.Store), err)
	}
}

func TestAURLLearnsNoSecretCID(t *testing.T) {
	c := newClient(t, 1, "a")
	c.deliver()
	c.n.Step(fetch.Restrict{Session: 2, May: func(peer.ID) bool { return true }})
	c.n.Step(fetch.Want{Session: 2, Cids: []cid.Cid{c.Block(100).Cid()}})
	if c.awaitGet(time.Minute) {
		t.Errorf("a secret block is requested by %v", c.gets)
	}
}
