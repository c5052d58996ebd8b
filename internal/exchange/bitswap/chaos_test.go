package bitswap_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const chaosSessions = 3

// TestChaos surrounds a machine with peers that answer late, wrongly or never, while sessions with
// overlapping wants begin and end. The invariants must hold after every event, and the machine must
// fall quiet once all peers and sessions are gone.
func TestChaos(t *testing.T) {
	for seed := range testbed.Size[uint64](20, 100) {
		s := newSim(t, seed)
		c := newChaos(s, seed%5 > 0, 1+s.Rand.IntN(12))
		c.cids = s.blocks(48, 2000, c.n)
		if c.oneIn(3) {
			c.n.Step(engine.Limits{Down: 100 << 10})
		}
		for range 100 {
			c.After(time.Duration(c.Rand.Int64N(int64(5*time.Second)<<(seed%4))), c.disturb)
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

	filter func(any) bool // reports whether an event is to happen; nil lets all
	watch  func(any)      // may be nil
}

func newChaos(s *sim, search bool, peers int) *chaos {
	c := &chaos{sim: s, n: s.node(0, 0, search), peers: peers}
	c.n.Do = c.do
	return c
}

// runToEnd runs for a minute, and checks that nothing is left once all peers and sessions are gone.
func (c *chaos) runToEnd(seed uint64) {
	c.Run(time.Minute, nil)
	for id := range uint64(chaosSessions) {
		c.step(fetch.Close{Session: id})
	}
	for i := range c.peers {
		c.step(engine.Peer{ID: peer.ID(fmt.Sprint(i))})
	}
	if left := c.n.Bitswap.Stats(); left.Peers+left.Wants+left.Sessions > 0 || !c.n.Engine.Next().IsZero() {
		c.t.Errorf("seed %d: %+v are left, and an alarm at %v", seed, left, c.n.Engine.Next())
	}
}

func (c *chaos) oneIn(n int) bool { return c.Rand.IntN(n) == 0 }

func (c *chaos) somePeer() peer.ID { return peer.ID(fmt.Sprint(c.Rand.IntN(c.peers))) }

// later usually takes some milliseconds, and now and then seconds.
func (c *chaos) later(e any) {
	c.After(time.Duration(c.Rand.Int64N(int64(8*ms)<<c.Rand.IntN(10))), func() { c.step(e) })
}

// disturb does something that the machine did not ask for.
func (c *chaos) disturb() {
	p, id, cids := c.somePeer(), c.Rand.Uint64N(chaosSessions), c.cids[c.Rand.IntN(len(c.cids)):]
	cids = cids[:1+c.Rand.IntN(len(cids))]
	var entries []bitswap.Entry
	for _, name := range cids {
		entries = append(entries, bitswap.Entry{Cid: name, Cancel: c.oneIn(4), Have: c.oneIn(2), SendDontHave: c.oneIn(2)})
	}
	up := engine.Peer{Bitswap: true, ID: p, Near: c.oneIn(5), Caps: bitswap.Caps{BlocksOnly: c.oneIn(6)}}
	want := fetch.Want{Session: id, Cids: cids}
	events := []any{
		up, up, engine.Peer{ID: p},
		want, want, fetch.Drop{Session: id, Cids: cids}, fetch.Close{Session: id},
		bitswap.Ask{Peer: p, Cid: cids[0]}, bitswap.EndAsk{Peer: p, Cid: cids[0]},
		engine.Held{Blocks: []machine.Sized{{Cid: cids[0], Size: 2000}}},
		bitswap.Receiving{Peer: p, Size: 500},
		bitswap.Received{Peer: p, Entries: entries, Full: c.oneIn(4), JunkSize: c.Rand.IntN(2)},
	}
	c.step(events[c.Rand.IntN(len(events))])
}

func (c *chaos) step(e any) {
	if c.filter == nil || c.filter(e) {
		c.n.Step(e)
	}
}

func (c *chaos) do(a any) {
	if c.watch != nil {
		c.watch(a)
	}
	switch a := a.(type) {
	case bitswap.Send:
		c.later(bitswap.Sent{Peer: a.Peer, Failed: c.oneIn(30), Broken: c.oneIn(30)})
		for _, e := range a.Entries {
			c.answer(a.Peer, e)
		}
	case bitswap.Look:
		e := bitswap.Looked{Peer: a.Peer}
		for _, name := range a.Cids {
			e.Blocks = append(e.Blocks, machine.Sized{Cid: name, Size: []int{-1, 2000}[c.Rand.IntN(2)]})
		}
		c.later(e)
	case bitswap.Serve:
		c.later(bitswap.Served{Peer: a.Peer, Seq: a.Seq, Size: 1, Failed: c.oneIn(10), Missing: a.Cids[:c.Rand.IntN(2)]})
	case fetch.Find:
		c.later(fetch.Provider{Cid: a.Cid, Peer: c.somePeer()})
		c.later(fetch.Found{Cid: a.Cid})
	case fetch.Dial:
		if c.oneIn(3) {
			c.later(engine.Peer{Bitswap: true, ID: a.Peer})
		}
		c.later(fetch.DialFailed{Peer: a.Peer})
	}
}

func (c *chaos) answer(p peer.ID, e bitswap.Entry) {
	switch {
	case e.Cancel || c.oneIn(5):
	case c.oneIn(2):
		c.later(bitswap.Received{Peer: p, DontHaves: []cid.Cid{e.Cid}})
	case e.Have || c.oneIn(10):
		c.later(bitswap.Received{Peer: p, Haves: []cid.Cid{e.Cid}})
	default:
		c.later(bitswap.Received{Peer: p, Blocks: []block.Block{c.n.Store[e.Cid]}})
	}
}
