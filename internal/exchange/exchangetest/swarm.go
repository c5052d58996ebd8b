package exchangetest

import (
	"bytes"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

func (n *Node) sendFrames(a swarm.Send) {
	c := n.life.conns[n.w.byID[a.Peer]]
	c.soon(func() { n.Step(swarm.Sent{Peer: a.Peer}) })
	c.control(func() { c.to.receiveControl(n, a.Frames) })
}

func (n *Node) join(a fetch.Join) {
	leaf := n.w.files[a.Key.Root].Leaves[a.Number]
	if !bytes.Equal(a.Data, leaf.RawData()) {
		n.w.failf("%s has joined wrong bytes to leaf %d", n, a.Number)
	}
	n.after(0, func() { n.Step(fetch.Joined{Key: a.Key, Number: a.Number, Block: leaf}) })
}

// receiveControl takes control frames. A Mute node hears only answers.
func (n *Node) receiveControl(from *Node, frames []frame.Frame) {
	if n.Manner == Mute {
		frames = slices.DeleteFunc(slices.Clone(frames), func(f frame.Frame) bool {
			switch f.(type) {
			case frame.Open, frame.Request, frame.Pull, frame.Cancel, frame.Got, frame.Close, frame.Ping:
				return true
			}
			return false
		})
	}
	for _, f := range frames {
		switch f := f.(type) {
		case frame.Open:
			n.w.Tally.Channels++
		case frame.Close:
			n.life.conns[from].stopWrites(f.Channel)
		}
	}
	n.Step(swarm.Frames{Peer: from.ID, Frames: frames})
}

// reply writes size bytes of a swarm's data. served, if not nil, is the event that ends the write.
func (c *conn) reply(channel uint32, size int, served *swarm.Served, arrive func()) {
	m := message{channel: channel, size: size, arrive: arrive, partly: func(size, left int) {
		c.to.Step(swarm.Receiving{Peer: c.from.ID, Size: size, Left: left})
	}}
	if served != nil {
		m.sent = func(ok bool) {
			served.Failed = !ok
			c.from.Step(*served)
		}
	}
	c.write(m)
}

func (n *Node) serveNodes(a swarm.ServeNodes) {
	to, f := n.w.byID[a.Peer], n.w.files[a.Key.Root]
	n.life.conns[to].reply(a.Channel, f.Root.Size(), &swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: f.Root.Size()}, func() {
		to.Step(swarm.Walked{Peer: n.ID, Channel: a.Channel, Nodes: []block.Block{f.Root}})
		to.Step(swarm.Indexed{Peer: n.ID, Channel: a.Channel, Leaves: f.Cids()[1:], Nodes: 1, Pushed: a.Pushed})
	})
}

// serveLeaves sends the leaves of a Serve over the simulated connection, and gives the receiver an event as each
// arrives. A Boaster sends none, and a Corrupt node's leaves arrive as failed hash checks.
func (n *Node) serveLeaves(a swarm.Serve) {
	if n.Manner == Boaster {
		return
	}
	to := n.w.byID[a.Peer]
	for k, number := range a.Numbers {
		b := n.Store[a.Cids[k]]
		n.Sent += b.Size()
		var served *swarm.Served
		if k == len(a.Numbers)-1 {
			served = &swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: b.Size()}
		}
		n.life.conns[to].reply(a.Channel, b.Size(), served, func() {
			if n.Manner == Corrupt {
				to.Step(swarm.Corrupt{Peer: n.ID, Channel: a.Channel, Number: number, Size: b.Size()})
				return
			}
			to.count(b)
			to.Step(swarm.Leaf{Peer: n.ID, Channel: a.Channel, Number: number, Block: b})
		})
	}
}

// serveSlice is serveLeaves for a slice. Each leaf is hashed only once for the whole network.
func (n *Node) serveSlice(a swarm.ServeSlice) {
	if n.Manner == Boaster {
		return
	}
	w, s := n.w, tail.Slice{Slice: a.Slice}
	if w.states[a.Cid] == nil {
		w.states[a.Cid] = tail.StatesOf(n.Store[a.Cid].RawData())
	}
	s.States = w.states[a.Cid][s.Offset/frame.SliceUnit : (a.End-1)/frame.SliceUnit+2]
	if s.Data == nil {
		s.Data, s.State = n.Store[a.Cid].RawData()[s.Offset:a.End], s.States[0]
	}
	if n.Manner == Corrupt {
		s.Data = bytes.Repeat([]byte{0xff}, len(s.Data))
		s = tail.Hash(s.Slice)
	}

	to, size := w.byID[a.Peer], len(s.Data)
	n.Sent += size
	n.life.conns[to].reply(s.Channel, size, &swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: size}, func() {
		before := to.Swarm.Stats().DupBytes
		to.Step(swarm.Slice{Peer: n.ID, Slice: s})
		repeated := to.Swarm.Stats().DupBytes - before
		w.Tally.BytesIn += int64(size)
		w.Tally.DupBytes += repeated
		if repeated == 0 {
			w.Tally.Slices++
		}
	})
}
