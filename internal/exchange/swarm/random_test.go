package swarm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestRandom surrounds a machine with peers that answer late, wrongly or never, while fetches of
// several DAGs begin and end. In every third run permissions come and go too. The invariants must
// hold after every event, and the machine must fall quiet once all peers and fetches are gone.
func TestRandom(t *testing.T) {
	base := newSim(t, 1, 1, 200<<10)
	for seed := range testbed.Size[uint64](24, 150) {
		c := newChaos(t, seed, base.Leaves[0])
		for range 150 {
			c.After(time.Duration(c.Rand.Int64N(int64(10*time.Second)<<(seed%4))), c.disturb)
			if c.may != nil {
				c.After(time.Duration(c.Rand.Int64N(int64(10*time.Second)<<(seed%4))), c.changePermission)
			}
		}
		c.After(2*time.Minute, func() {
			for i := range c.peers {
				c.n.Step(engine.Peer{ID: peer.ID(fmt.Sprint(i))})
			}
			for id := range uint64(chaosFetches) {
				c.n.Step(fetch.Close{Session: id})
			}
		})
		c.Run(time.Hour, nil)
		if s := c.n.Swarm.Stats(); s.Peers != 0 || s.Fetches != 0 || !c.n.Engine.Next().IsZero() {
			t.Errorf("seed %d: %+v are left, and an alarm at %v", seed, s, c.n.Engine.Next())
		}
	}
}

const (
	chaosDAGs    = 4 // the store holds the first two, of which the first is small
	chaosLeaves  = 24
	chaosFetches = 3
)

// chaos plays the driver and all peers of one machine.
type chaos struct {
	*sim
	seed   uint64
	n      *node
	peers  int
	leaf   block.Block // stands for every leaf: the machine reads only its size
	roots  []cid.Cid
	names  [][]cid.Cid // the leaves of each DAG
	blocks map[cid.Cid]block.Block
	dagOf  map[uint32]int // by a channel that the machine opened

	may      func(peer.ID) bool // nil in a run without permissions
	excluded map[peer.ID]bool
	secret   map[peer.ID]cid.Cid // a block that the peer may not have
}

func newChaos(t *testing.T, seed uint64, leaf block.Block) *chaos {
	c := &chaos{sim: newSim(t, seed, 0, 0), seed: seed, leaf: leaf, blocks: make(map[cid.Cid]block.Block), dagOf: make(map[uint32]int)}
	c.CheckEvery = 1
	o := engine.Options{Seed: seed}
	if seed%3 == 2 {
		c.excluded, c.secret = make(map[peer.ID]bool), make(map[peer.ID]cid.Cid)
		c.may = func(p peer.ID) bool { return !c.excluded[p] }
		o.MayServe = c.mayServe
	}
	c.n, c.peers = c.node(0, 0), 1+c.Rand.IntN(14)
	c.n.Engine, c.n.Do = engine.New(o), c.do
	if c.oneIn(3) {
		c.n.Step(engine.Limits{Up: 50 << 10 << c.Rand.IntN(5), Down: 200 << 10})
	}
	for d := range chaosDAGs {
		c.roots, c.names = append(c.roots, cidOf(d)), append(c.names, nil)
		for i := range chaosLeaves {
			b := blockOf(chaosDAGs + d*chaosLeaves*3/4 + i) // neighbouring DAGs share leaves
			c.names[d], c.blocks[b.Cid()] = append(c.names[d], b.Cid()), b
		}
	}
	for i := range c.peers {
		c.connect(i)
	}
	return c
}

func (c *chaos) oneIn(n int) bool { return c.Rand.IntN(n) == 0 }

// delay is usually some milliseconds, and now and then seconds.
func (c *chaos) delay() time.Duration {
	return time.Duration(c.Rand.Int64N(int64(8*ms) << c.Rand.IntN(11)))
}

func (c *chaos) later(e any) { c.After(c.delay(), func() { c.n.Step(e) }) }

func (c *chaos) say(p peer.ID, f ...frame.Frame) { c.later(swarm.Frames{Peer: p, Frames: f}) }

func (c *chaos) someLeaves() []frame.Range {
	first := c.Rand.IntN(chaosLeaves)
	return []frame.Range{{First: first, Count: 1 + c.Rand.IntN(chaosLeaves-first)}}
}

func (c *chaos) connect(i int) {
	c.n.Step(engine.Peer{ID: peer.ID(fmt.Sprint(i)), Swarm: i%5 != 3, Bitswap: i%5 != 1, RTT: c.delay() / 20, Near: c.oneIn(5)})
}

func (c *chaos) mayServe(p peer.ID, name cid.Cid) bool { return c.secret[p] != name }

func (c *chaos) changePermission() {
	c.n.Step(engine.Wake{})
	p, d := peer.ID(fmt.Sprint(c.Rand.IntN(c.peers))), c.Rand.IntN(chaosDAGs)
	c.excluded[p], c.secret[p] = c.oneIn(3), []cid.Cid{cid.Undef, c.roots[d], c.names[d][0]}[c.Rand.IntN(3)]
	c.n.Step(engine.Reconsider{Peers: []peer.ID{p}[:c.Rand.IntN(2)]})
}

// disturb does something that the machine did not ask for.
func (c *chaos) disturb() {
	i, d, id := c.Rand.IntN(c.peers), c.Rand.IntN(chaosDAGs), c.Rand.Uint64N(chaosFetches)
	p, channel := peer.ID(fmt.Sprint(i)), uint32(1+d)
	switch c.Rand.IntN(24) {
	case 0:
		c.n.Step(engine.Peer{ID: p})
		c.connect(i)
	case 1, 2:
		if c.may != nil && id < 2 {
			c.n.Step(fetch.Restrict{Session: id, May: c.may})
		}
		c.n.Step(fetch.DAG{Session: id, Root: c.roots[d], Order: fetch.Order(c.Rand.IntN(3))})
	case 3:
		c.n.Step(fetch.Close{Session: id})
	case 4, 5:
		c.n.Step(fetch.Want{Session: id, Cids: c.names[d][c.Rand.IntN(chaosLeaves):], Awaited: !c.oneIn(3)})
	case 6:
		c.n.Step(fetch.Drop{Session: id, Cids: c.names[d][c.Rand.IntN(chaosLeaves):]})
		if c.oneIn(4) {
			c.n.Step(fetch.Denied{Key: skeleton.Key{Root: c.roots[d]}})
		}
	case 7:
		c.n.Step(engine.Held{Blocks: []machine.Sized{{Cid: c.roots[d], Size: 100}}})
	case 8:
		c.say(p, frame.Allow{Size: c.Rand.IntN(3) << 19})
	case 9:
		c.say(p, frame.Idle{})
		c.say(p, frame.Pong{Clock: c.Rand.Int64N(1 << 40)})
	case 10:
		c.say(p, frame.Close{Channel: channel})
	case 11:
		c.say(p, frame.Cancel{Channel: channel, Ranges: c.someLeaves()})
	case 12, 13, 14:
		c.say(p, frame.Open{Channel: channel, Root: c.roots[d], Nodes: c.oneIn(2), Credit: 1 << 19})
	case 15:
		c.say(p, frame.Resume{Channel: channel, Number: c.Rand.IntN(chaosLeaves + 1), Offset: c.Rand.IntN(200 << 10)})
	case 16, 17, 18, 19:
		c.say(p, frame.Pull{Channel: channel, Number: c.Rand.IntN(chaosLeaves + 1), Tail: c.someTail()})
	default:
		c.say(p, frame.Request{Channel: channel, Ranges: c.someLeaves()})
	}
}

func (c *chaos) do(a any) {
	switch a := a.(type) {
	case swarm.Send:
		c.After(c.delay()/50, func() { c.n.Step(swarm.Sent{Peer: a.Peer}) })
		for _, f := range a.Frames {
			if !c.oneIn(8) {
				c.answer(a.Peer, f)
			}
		}
	case swarm.Load:
		d := slices.Index(c.roots, a.Key.Root)
		sizes := slices.Repeat([]int{[]int{1000, 100 << 10, -1, -1}[d]}, chaosLeaves)
		e := swarm.Loaded{Key: a.Key, Index: swarm.Index{Leaves: c.names[d], Sizes: sizes, Nodes: 1}}
		if sizes[0] < 0 && a.Leaves == nil || a.Key.IsMasked() {
			e.Err, e.Missing = block.ErrNotFound, c.roots[d]
		}
		c.later(e)
	case swarm.Check:
		c.later(swarm.Checked{Peer: a.Peer, Channel: a.Channel})
	case swarm.ServeNodes:
		c.later(swarm.Served{Peer: a.Peer, Seq: a.Seq, Failed: c.oneIn(10)})
	case swarm.Serve:
		if slices.Contains(a.Cids, c.secret[a.Peer]) {
			c.t.Fatalf("seed %d: %+v has a forbidden leaf", c.seed, a)
		}
		c.later(swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: 1, Failed: c.oneIn(20), Missing: a.Numbers[:c.Rand.IntN(20)/19]})
		for _, i := range a.Numbers[c.Rand.IntN(10)/9:] {
			c.say(a.Peer, frame.Got{Channel: a.Channel, Ranges: []frame.Range{{First: i, Count: 1}}})
		}
	case swarm.ServeSlice:
		s := a.Slice
		if a.Cid == c.secret[a.Peer] || s.Offset >= a.End || a.End > s.Size {
			c.t.Fatalf("seed %d: the slice from %d to %d of %s is forbidden or empty", c.seed, s.Offset, a.End, a.Cid)
		}
		c.later(swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: 1, Failed: c.oneIn(20), Missing: []int{s.Number}[:c.Rand.IntN(20)/19]})
		c.say(a.Peer, frame.GotTail{Channel: s.Channel, Number: s.Number, Tail: max(c.someTail(), s.Size-s.Offset)})
	case fetch.Join:
		c.later(fetch.Joined{Key: a.Key, Number: a.Number, Block: c.leaf})
		c.later([]any{engine.Held{Blocks: []machine.Sized{{Cid: a.Cid, Size: len(a.Data)}}}, engine.Dropped{Cids: []cid.Cid{a.Cid}}}[c.Rand.IntN(5)/4])
	case bitswap.Send:
		c.later(bitswap.Sent{Peer: a.Peer, Failed: c.oneIn(20)})
		for _, e := range a.Entries {
			c.answerWant(a.Peer, e)
		}
	}
}

func (c *chaos) answerWant(p peer.ID, e bitswap.Entry) {
	switch {
	case e.Cancel || c.oneIn(5):
	case c.oneIn(2):
		c.later(bitswap.Received{Peer: p, DontHaves: []cid.Cid{e.Cid}})
	case e.Have:
		c.later(bitswap.Received{Peer: p, Haves: []cid.Cid{e.Cid}})
	default:
		c.later(bitswap.Received{Peer: p, Blocks: []block.Block{c.blocks[e.Cid]}})
	}
}

func (c *chaos) answer(p peer.ID, f frame.Frame) {
	switch f := f.(type) {
	case frame.Open:
		d := slices.Index(c.roots, f.Root)
		c.dagOf[f.Channel] = d
		c.say(p, frame.Have{Channel: f.Channel, Ranges: c.someLeaves()[:c.Rand.IntN(2)]})
		c.say(p, frame.Have{Channel: f.Channel, Ranges: c.someLeaves()})
		if c.oneIn(6) {
			c.say(p, frame.End{Channel: f.Channel, Reason: []frame.EndReason{frame.EndWrong, frame.EndUnknown}[f.Channel%2]})
		}
		if f.Nodes {
			e := swarm.Indexed{Peer: p, Channel: f.Channel, Leaves: c.names[d], Nodes: 1, Pushed: c.Rand.IntN(3)}
			if c.oneIn(4) {
				e.Err = frame.ErrMalformed
			}
			c.later(swarm.Walked{Peer: p, Channel: f.Channel})
			c.later(e)
		}
	case frame.Pull:
		c.answerPull(p, f)
	case frame.HaveTail:
		c.say(p, frame.Pull{Channel: f.Channel, Number: f.Number, Tail: c.someTail()})
	case frame.Ping:
		c.say(p, frame.Pong{})
	case frame.Resume:
		switch c.Rand.IntN(4) {
		case 0:
			c.later(swarm.Surplus{Peer: p, Channel: f.Channel, Number: f.Number})
		case 1:
			c.later(swarm.Corrupt{Peer: p, Channel: f.Channel, Number: f.Number, Joined: c.n.Swarm.Base(p, f.Channel, f.Number).Join(p, f.Offset, nil)})
		default:
			c.answer(p, frame.Request{Channel: f.Channel, Ranges: []frame.Range{{First: f.Number, Count: 1}}})
		}
	case frame.Cancel:
		c.miss(p, f.Channel, f.Ranges, frame.MissCancelled, frame.MissLate)
	case frame.Request:
		if c.oneIn(5) {
			c.miss(p, f.Channel, f.Ranges, frame.MissGone, frame.MissChoked, frame.MissElsewhere)
			return
		}
		for _, i := range numbersOf(f.Ranges) {
			c.After(c.delay(), func() {
				head := frame.Part{Channel: f.Channel, Number: i, Size: 1 << 20, Data: make([]byte, c.Rand.IntN(4<<10))}
				c.n.Step(swarm.Receiving{Peer: p, Size: c.Rand.IntN(50 << 10), Head: head})
				c.After(c.delay(), func() {
					c.n.Step(swarm.Leaf{Peer: p, Channel: f.Channel, Number: i, Block: c.leaf})
					c.later(engine.Held{Blocks: []machine.Sized{{Cid: c.names[c.dagOf[f.Channel]][i], Size: c.leaf.Size()}}})
				})
			})
		}
	}
}

func (c *chaos) miss(p peer.ID, channel uint32, list []frame.Range, reasons ...frame.MissReason) {
	c.say(p, frame.Miss{Channel: channel, Reason: reasons[c.Rand.IntN(len(reasons))], Ranges: list})
}

// someTail returns the length of a tail, which is on the grid of the fetched leaves.
func (c *chaos) someTail() int { return max(0, c.leaf.Size()-c.Rand.IntN(12)*frame.SliceUnit) }

// answerPull sends some slices, in any order. Their states are made up: all are zero but the digest.
func (c *chaos) answerPull(p peer.ID, f frame.Pull) {
	c.say(p, frame.HaveTail{Channel: f.Channel, Number: c.Rand.IntN(chaosLeaves + 1), Tail: c.someTail()})
	if c.oneIn(4) {
		c.answer(p, frame.Request{Channel: f.Channel, Ranges: []frame.Range{{First: f.Number, Count: 1}}})
		return
	}

	s := frame.Slice{Channel: f.Channel, Number: f.Number, Size: c.leaf.Size(), Offset: c.leaf.Size() - f.Tail, More: true}
	for s.More && s.Offset > 0 {
		end := s.Offset
		s.Offset = (end - 1) / frame.SliceUnit * frame.SliceUnit
		s.Data = c.leaf.RawData()[s.Offset:end]
		s.More = s.Offset > 0 && !c.oneIn(4)
		states := make([]midstate.State, 2)
		if forged := c.oneIn(200); end == s.Size || forged {
			states[1], _ = midstate.Digest(c.names[c.dagOf[f.Channel]][f.Number])
		}
		c.later(swarm.Slice{Peer: p, Slice: tail.Slice{Slice: s, States: states}})
	}
}
