package swarm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// TestUploadLimit: what a limit allows is sent to peers in turn, so that each can pass on what it
// has; a peer that is near is not in that turn.
func TestUploadLimit(t *testing.T) {
	const limit, size = mbit, 64 << 10
	s := newSim(t, 1, 32, size)
	origin, nigh := s.node(20*ms, 100*mbit).fillUp(), s.node(20*ms, 100*mbit)
	origin.Step(engine.Limits{Up: limit})
	s.connect(origin, nigh)
	origin.Step(engine.Peer{Swarm: true, Bitswap: true, ID: nigh.ID, Near: true})
	nodes := []*node{origin}
	for range 8 {
		n := s.node(20*ms, 100*mbit)
		for _, o := range nodes {
			s.connect(o, n)
		}
		nodes = append(nodes, n)
	}
	began := s.Now()
	for _, n := range append(nodes[1:], nigh) {
		n.Step(fetch.DAG{Session: 1, Root: s.root})
	}
	s.Run(time.Hour, func() bool {
		return !slices.ContainsFunc(append(nodes[1:], nigh), func(n *node) bool { return n.done.IsZero() })
	})
	bound := time.Duration(32 * size / float64(limit) * float64(time.Second))
	if took := nigh.done.Sub(began); took > bound/10 {
		t.Errorf("the peer that is near had all after %v, at the limit it takes %v", took, bound)
	}
	for _, n := range nodes[1:] {
		if took := n.done.Sub(began); took > bound*14/10 || took < bound*9/10 {
			t.Errorf("%s had all after %v, the limit allows %v", n.ID, took, bound)
		}
		if len(n.faults) > 0 || n.Swarm.Stats().DupLeaves > 1 {
			t.Errorf("%s: faults %v, %d leaves twice", n.ID, n.faults, n.Swarm.Stats().DupLeaves)
		}
	}
}

// TestDownloadLimit: of many peers no more is asked for than a limit lets pass soon, or two leaves,
// but of those that are near.
func TestDownloadLimit(t *testing.T) {
	for _, near := range []bool{false, true} {
		s := newSim(t, 1, 64, 256<<10)
		get := s.node(20*ms, 100*mbit)
		get.Step(engine.Limits{Down: mbit})
		for range 8 {
			seed := s.node(20*ms, 10*mbit).fillUp()
			s.connect(seed, get)
			get.Step(engine.Peer{Swarm: true, Bitswap: true, ID: seed.ID, Near: near})
		}
		get.Step(fetch.DAG{Session: 1, Root: s.root})
		most := 0
		if !s.Run(time.Hour, func() bool {
			asked := 0
			for _, p := range get.Swarm.Table() {
				asked += p.Asked
			}
			most = max(most, asked)
			return !get.done.IsZero()
		}) {
			t.Fatalf("got %d", get.got)
		}
		if bounded := most <= 2*256<<10; bounded == near {
			t.Errorf("near %v: %d bytes were asked for at a time", near, most)
		}
	}
}

// TestLimitIsSlow: what a limit makes slow is not taken back for a peer that has nothing to do.
func TestLimitIsSlow(t *testing.T) {
	const limit = 62_500
	m, began := engine.New(engine.Options{}), time.Unix(0, 0)
	now, root := began, cidOf(1)
	channels := map[peer.ID]uint32{}
	var asked []peer.ID
	step := func(e any) {
		for _, a := range m.Step(now, e) {
			if s, ok := a.(swarm.Send); ok {
				for _, f := range s.Frames {
					switch f := f.(type) {
					case frame.Open:
						channels[s.Peer] = f.Channel
					case frame.Request:
						asked = append(asked, s.Peer)
					case frame.Cancel:
						t.Errorf("after %v the leaf was taken back from %s", now.Sub(began), s.Peer)
					}
				}
			}
		}
	}
	step(engine.Limits{Down: limit})
	for _, p := range []peer.ID{"a", "b"} {
		step(engine.Peer{Swarm: true, ID: p, RTT: 50 * ms})
	}
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Index: swarm.Index{Leaves: []cid.Cid{cidOf(0)}, Sizes: []int{-1}, Nodes: 1}})
	for _, p := range []peer.ID{"a", "b"} {
		step(swarm.Sent{Peer: p})
		step(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Have{Channel: channels[p], Ranges: []frame.Range{{First: 0, Count: 1}}}}})
		step(swarm.Sent{Peer: p})
	}
	if len(asked) == 0 {
		t.Fatal("nobody was asked")
	}
	for ; now.Sub(began) < 15*time.Second; now = now.Add(100 * ms) {
		if now.Sub(began) > 500*ms {
			step(swarm.Receiving{Peer: asked[0], Size: limit / 10})
		}
		step(engine.Wake{})
	}
	if len(asked) != 1 {
		t.Errorf("asked %v", asked)
	}
}

// TestSmallAtOnce: however many wait for a large file, and take nothing of it, a small one is
// sent in answer to the Open.
func TestSmallAtOnce(t *testing.T) {
	m, now := engine.New(engine.Options{WritingSizeMax: 64 << 20}), time.Unix(0, 0)
	index := func(first, n, size int) (i swarm.Index) {
		for k := range n {
			i.Leaves, i.Sizes = append(i.Leaves, cidOf(first+k)), append(i.Sizes, size)
		}
		i.Nodes = 1
		return i
	}
	large, small := cidOf(1000), cidOf(1001)
	var nodes []swarm.ServeNodes
	var leaves []swarm.Serve
	var step func(any)
	step = func(e any) {
		for _, a := range slices.Clone(m.Step(now, e)) {
			switch a := a.(type) {
			case swarm.ServeNodes:
				nodes = append(nodes, a)
				step(swarm.Served{Peer: a.Peer, Seq: a.Seq})
			case swarm.Serve: // and nothing of it is taken
				leaves = append(leaves, a)
			}
		}
	}
	open := func(p peer.ID, root cid.Cid) {
		step(engine.Peer{Swarm: true, ID: p, RTT: 50 * ms})
		step(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Open{Channel: 1, Root: root, Nodes: true, Credit: 1 << 20}}})
	}
	for k := range 50 {
		p := peer.ID(fmt.Sprint("large", k))
		open(p, large)
		if k == 0 {
			step(swarm.Loaded{Key: skeleton.Key{Root: large}, Index: index(0, 100, 256<<10)})
		}
		step(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Request{Channel: 1, Ranges: []frame.Range{{First: 0, Count: 64}}}}})
	}
	for range 10 { // those who may ask, ask
		now = now.Add(100 * ms)
		step(engine.Wake{})
		for k := range 50 {
			step(swarm.Frames{Peer: peer.ID(fmt.Sprint("large", k)), Frames: []frame.Frame{frame.Request{Channel: 1, Ranges: []frame.Range{{First: 0, Count: 64}}}}})
		}
	}
	if len(leaves) == 0 {
		t.Fatal("nobody is sent anything")
	}
	nodes, leaves = nil, nil
	open("small", small)
	step(swarm.Loaded{Key: skeleton.Key{Root: small}, Index: index(2000, 3, 10<<10)})
	if len(nodes) != 1 || nodes[0].Pushed != 3 {
		t.Fatalf("of the small one: %+v", nodes)
	}
	if len(leaves) != 1 || leaves[0].Peer != "small" || len(leaves[0].Numbers) != 3 {
		t.Errorf("of its leaves: %+v", leaves)
	}
}

// TestPushedMax: no more leaves are taken for requested than may be, however small they are.
func TestPushedMax(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	index := swarm.Index{Nodes: 1}
	for i := range frame.RequestedMax + 1 {
		index.Leaves, index.Sizes = append(index.Leaves, cidOf(i+1)), append(index.Sizes, 1)
	}
	m.Step(now, engine.Peer{Swarm: true, ID: "a"})
	m.Step(now, swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Open{Channel: 1, Root: cidOf(0), Nodes: true, Credit: 1 << 20}}})
	pushed := -1
	for _, a := range m.Step(now, swarm.Loaded{Key: skeleton.Key{Root: cidOf(0)}, Index: index}) {
		if a, is := a.(swarm.ServeNodes); is {
			pushed = a.Pushed
		}
	}
	if pushed != frame.RequestedMax {
		t.Errorf("%d leaves follow the nodes, want %d", pushed, frame.RequestedMax)
	}
}

// TestPingFlood: answers do not pile up for a peer that pings and does not read.
func TestPingFlood(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	m.Step(now, engine.Peer{Swarm: true, ID: "ann"})
	for range 1000 {
		m.Step(now, swarm.Frames{Peer: "ann", Frames: []frame.Frame{frame.Ping{}}})
	}
	if n := len(m.Step(now, swarm.Sent{Peer: "ann"})[0].(swarm.Send).Frames); n != 1 {
		t.Errorf("%d answers waited", n)
	}
}
