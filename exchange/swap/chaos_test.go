package swap_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/swap"
)

const chaosSessions = 3

// TestChaos surrounds a machine with peers that answer late, wrongly or never, while sessions with
// overlapping wants begin and end. The invariants must hold after every event, and the machine must
// fall quiet once all peers and sessions are gone.
func TestChaos(t *testing.T) {
	for seed := range uint64(100) {
		s := newSim(t, seed)
		c := &chaos{sim: s, n: s.node(0, 0, seed%5 > 0), peers: 1 + s.rng.IntN(12)}
		c.cids = s.blocks(48, 2000, c.n)
		if c.oneIn(3) {
			c.n.eager.Set(100 << 10)
		}
		for range 100 {
			c.after(time.Duration(c.rng.Int64N(int64(5*time.Second)<<(seed%4))), c.disturb)
		}
		c.runToEnd(seed)
	}
}

// chaos plays the driver and all peers of one machine.
type chaos struct {
	*sim
	n     *node
	peers int
	cids  []cid.Cid

	filter func(swap.Event) bool // reports whether an event is to happen; nil lets all
	watch  func(swap.Action)     // may be nil
}

// runToEnd runs for a minute, and checks that nothing is left once all peers and sessions are gone.
func (c *chaos) runToEnd(seed uint64) {
	c.run(time.Minute, func() bool { return false })
	for id := range uint64(chaosSessions) {
		c.step(swap.CloseSession{Session: id})
	}
	for i := range c.peers {
		c.step(swap.PeerDown{Peer: peer.ID(fmt.Sprint(i))})
	}
	if left := c.n.m.Stats(); left.Peers+left.Wants+left.Sessions > 0 || !c.n.m.Next().IsZero() {
		c.t.Errorf("seed %d: %+v are left, and an alarm at %v", seed, left, c.n.m.Next())
	}
}

func (c *chaos) oneIn(n int) bool { return c.rng.IntN(n) == 0 }

func (c *chaos) somePeer() peer.ID { return peer.ID(fmt.Sprint(c.rng.IntN(c.peers))) }

// later usually takes some milliseconds, and now and then seconds.
func (c *chaos) later(e swap.Event) {
	c.after(time.Duration(c.rng.Int64N(int64(8*ms)<<c.rng.IntN(10))), func() { c.step(e) })
}

// disturb does something that the machine did not ask for.
func (c *chaos) disturb() {
	p, id, cids := c.somePeer(), c.rng.Uint64N(chaosSessions), c.cids[c.rng.IntN(len(c.cids)):]
	cids = cids[:1+c.rng.IntN(len(cids))]
	var entries []swap.Entry
	for _, name := range cids {
		entries = append(entries, swap.Entry{Cid: name, Cancel: c.oneIn(4), Have: c.oneIn(2), SendDontHave: c.oneIn(2)})
	}
	up := swap.PeerUp{Peer: p, Near: c.oneIn(5), Caps: swap.Caps{BlocksOnly: c.oneIn(6)}}
	want := swap.Want{Session: id, Cids: cids}
	events := []swap.Event{
		up, up, swap.PeerDown{Peer: p},
		want, want, swap.Drop(want), swap.CloseSession{Session: id},
		swap.Tell{Peer: p, Entries: entries, Haves: cids[:1]},
		swap.Held{Blocks: []swap.Sized{{Cid: cids[0], Size: 2000}}},
		swap.Receiving{Peer: p, Size: 500},
		swap.Received{Peer: p, Entries: entries, Full: c.oneIn(4), JunkSize: c.rng.IntN(2)},
	}
	c.step(events[c.rng.IntN(len(events))])
}

func (c *chaos) step(e swap.Event) {
	if c.filter != nil && !c.filter(e) {
		return
	}
	for _, a := range feed[swap.Action](c.n, e) {
		if c.watch != nil {
			c.watch(a)
		}
		c.do(a)
	}
	if next := c.n.m.Next(); !next.IsZero() && (next.Before(c.n.wake) || !c.n.wake.After(c.now)) {
		c.n.wake = next
		c.after(next.Sub(c.now), func() { c.step(swap.Wake{}) })
	}
}

func (c *chaos) do(a swap.Action) {
	switch a := a.(type) {
	case swap.Send:
		c.later(swap.Sent{Peer: a.Peer, Failed: c.oneIn(30), Broken: c.oneIn(30)})
		for _, e := range a.Entries {
			c.answer(a.Peer, e)
		}
	case swap.Look:
		e := swap.Looked{Peer: a.Peer}
		for _, name := range a.Cids {
			e.Blocks = append(e.Blocks, swap.Sized{Cid: name, Size: []int{-1, 2000}[c.rng.IntN(2)]})
		}
		c.later(e)
	case swap.Serve:
		c.later(swap.Served{Peer: a.Peer, Seq: a.Seq, Size: 1, Failed: c.oneIn(10), Missing: a.Cids[:c.rng.IntN(2)]})
	case swap.Find:
		c.later(swap.Provider{Cid: a.Cid, Peer: c.somePeer()})
		c.later(swap.Found{Cid: a.Cid})
	case swap.Dial:
		if c.oneIn(3) {
			c.later(swap.PeerUp{Peer: a.Peer})
		}
		c.later(swap.DialFailed{Peer: a.Peer})
	}
}

func (c *chaos) answer(p peer.ID, e swap.Entry) {
	switch {
	case e.Cancel || c.oneIn(5):
	case c.oneIn(2):
		c.later(swap.Received{Peer: p, DontHaves: []cid.Cid{e.Cid}})
	case e.Have || c.oneIn(10):
		c.later(swap.Received{Peer: p, Haves: []cid.Cid{e.Cid}})
	default:
		c.later(swap.Received{Peer: p, Blocks: []block.Block{c.n.has[e.Cid]}})
	}
}
