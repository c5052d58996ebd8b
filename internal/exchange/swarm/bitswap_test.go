package swarm_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestSimBitswapPeers: peers that have all leaves and speak another protocol are sources as good as
// others, once there is a swarm, and are asked for no leaf that comes from elsewhere.
func TestSimBitswapPeers(t *testing.T) {
	crowd := func(seed uint64, bitswapPeers int) (took time.Duration, fromBitswapPeers, dups int) {
		s := newSim(t, seed, 64, 256<<10)
		nodes := []*node{s.node(50*ms, 10*mbit).fillUp()}
		for range bitswapPeers {
			nodes = append(nodes, s.nodeWith(exchangetest.BitswapOnly, 50*ms, 10*mbit).fillUp())
		}
		fetchers := []*node{s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit)}
		for i, f := range fetchers {
			for _, o := range slices.Concat(nodes, fetchers[:i]) {
				s.connect(f, o)
			}
		}
		began := s.Now()
		for _, f := range fetchers {
			f.Step(fetch.DAG{Session: 1, Root: s.root})
		}
		done := func() bool { return !slices.ContainsFunc(fetchers, func(n *node) bool { return n.done.IsZero() }) }
		if !s.Run(time.Minute, done) {
			t.Fatalf("seed %d, %d bitswap peers: not all is there after a minute", seed, bitswapPeers)
		}
		for _, f := range fetchers {
			took = max(took, f.done.Sub(began))
			dups += int(f.Swarm.Stats().DupLeaves + f.Bitswap.Stats().DupBlocks)
		}
		for _, g := range nodes[1:] {
			fromBitswapPeers += g.Sent / (256 << 10)
		}
		return took, fromBitswapPeers, dups
	}
	for seed := range testbed.Size[uint64](1, 5) {
		alone, _, _ := crowd(seed, 0)
		took, sent, dups := crowd(seed, 4)
		t.Logf("seed %d: %v, %v with four bitswap peers, who sent %d; %d came twice", seed, alone, took, sent, dups)
		if took > alone*3/4 || sent < 64 || dups > 4*64/20 {
			t.Errorf("seed %d: %v, %v with four bitswap peers, who sent %d; %d came twice", seed, alone, took, sent, dups)
		}
	}
}

// besideSilent is a node among bitswap peers that say that they have all leaves, and send none.
func besideSilent(t *testing.T, leaves, bitswapPeers int) (*sim, *node) {
	s := newSim(t, 1, leaves, 1000)
	get, near := s.node(50*ms, 10*mbit), s.node(0, 10*mbit) // near has no leaf, but bitswap peers are asked where there is a swarm
	get.Keep(s.Root)                                        // so that no leaf is sent unasked
	near.Keep(s.Root)
	s.connect(get, near)
	for range bitswapPeers {
		o := s.nodeWith(exchangetest.BitswapOnly, 0, 10*mbit).fillUp()
		o.Manner = exchangetest.Boaster
		s.connect(get, o)
	}
	return s, get
}

// TestSilentBitswapPeers: bitswap peers that say that they have what they never send do not keep a leaf from
// one who sends it, however far away, and whatever else happens.
func TestSilentBitswapPeers(t *testing.T) {
	for _, silent := range []int{1, 2, 8} {
		for _, leaves := range []int{1, 40} {
			s, get := besideSilent(t, leaves, silent)
			s.connect(get, s.node(600*ms, 10*mbit).fillUp())
			began := s.Now()
			get.Step(fetch.DAG{Session: 1, Root: s.root})
			if !s.Run(5*time.Minute, func() bool { return !get.done.IsZero() }) {
				t.Fatalf("%d silent bitswap peers: %d of %d leaves", silent, get.got, leaves)
			}
			took := get.done.Sub(began)
			t.Logf("%d leaves, %d silent bitswap peers: %v", leaves, silent, took)
			if took > 20*time.Second {
				t.Errorf("%d leaves, %d silent bitswap peers: %v", leaves, silent, took)
			}
		}
	}
}

// TestOnlySilentBitswapPeers: what only those say to have who send nothing is soon asked for by name.
func TestOnlySilentBitswapPeers(t *testing.T) {
	for _, silent := range []int{1, 2, 8} {
		s, get := besideSilent(t, 1, silent)
		began := s.Now()
		get.Step(fetch.DAG{Session: 1, Root: s.root})
		get.Step(fetch.Want{Session: 1, Cids: s.Cids()[1:]})
		if !s.Run(5*time.Minute, func() bool { return get.Downloads.Seeks(s.Leaves[0].Cid()) }) {
			t.Fatalf("%d silent bitswap peers: the leaf is never said to be lacking", silent)
		}
		took := s.Now().Sub(began)
		t.Logf("%d silent bitswap peers: %v", silent, took)
		if took > 20*time.Second {
			t.Errorf("%d silent bitswap peers: %v until the leaf was said to be lacking", silent, took)
		}
	}
}

// Without a swarm, a bitswap peer is asked only for the blocks that a session waits for.
func TestBitswapPeerAlone(t *testing.T) {
	s := newSim(t, 1, 8, 1000)
	get := s.node(50*ms, 10*mbit)
	s.connect(get, s.nodeWith(exchangetest.BitswapOnly, 50*ms, 10*mbit).fillUp())
	get.fetchRoot()
	s.Run(5*time.Second, nil)
	if !get.Has(s.root) || get.got > 0 {
		t.Errorf("the root has come: %t, and %d leaves; want only the root", get.Has(s.root), get.got)
	}
}

// opened is the channel of the last Open.
func opened(sent []frame.Frame) (channel uint32) {
	for _, f := range sent {
		if o, ok := f.(frame.Open); ok {
			channel = o.Channel
		}
	}
	return channel
}

// TestNodesFromElsewhere: peers that fetch the same DAG, of which nobody in the swarm has the
// nodes, exchange it as soon as one has got them by another protocol.
func TestNodesFromElsewhere(t *testing.T) {
	s := newSim(t, 1, 4, 1000)
	m, now := engine.New(engine.Options{}), s.Now()
	var sent []frame.Frame
	var loads int
	step := func(e any) {
		now = now.Add(ms)
		for _, a := range m.Step(now, e) {
			switch a := a.(type) {
			case swarm.Send:
				sent = append(sent, a.Frames...)
			case swarm.Load:
				loads++
			}
		}
		if err := m.Invariants(); err != nil {
			t.Fatal(err)
		}
	}
	missing := swarm.Loaded{Key: skeleton.Key{Root: s.root}, Err: errors.New("not there"), Missing: s.root}
	step(engine.Peer{Swarm: true, ID: "other"})
	step(fetch.DAG{Session: 1, Root: s.root})
	step(swarm.Frames{Peer: "other", Frames: []frame.Frame{frame.Open{Channel: 9, Root: s.root, Nodes: true}}})
	step(missing)
	step(swarm.Sent{Peer: "other"})
	if !slices.ContainsFunc(sent, func(f frame.Frame) bool { h, ok := f.(frame.Have); return ok && h.Channel == 9 && len(h.Ranges) == 0 }) {
		t.Fatalf("who fetches it too was told %v, want that nodes may follow", sent)
	}
	step(engine.Held{Blocks: []machine.Sized{{Cid: s.Leaves[0].Cid(), Size: 1000}}})
	step(swarm.Frames{Peer: "other", Frames: []frame.Frame{frame.Have{Channel: opened(sent)}}})
	if loads != 1 {
		t.Errorf("%d loads after another block has come", loads)
	}
	step(engine.Held{Blocks: []machine.Sized{{Cid: s.root, Size: 10}}})
	if loads != 2 {
		t.Fatalf("%d loads after the missing block has come", loads)
	}
	step(missing) // another node that is not there either
	step(engine.Held{Blocks: []machine.Sized{{Cid: s.root, Size: 10}}})
	x := swarm.Index{Nodes: 1, Sizes: []int{1000, -1, -1, -1}}
	for _, b := range s.Leaves {
		x.Leaves = append(x.Leaves, b.Cid())
	}
	sent = nil
	step(swarm.Loaded{Key: skeleton.Key{Root: s.root}, Index: x})
	if p := m.Downloads.Progress(1); loads != 3 || p.Missing != 3 {
		t.Errorf("after %d loads the download lacks %d leaves, want 3 and 3", loads, p.Missing)
	}
	if !slices.ContainsFunc(sent, func(f frame.Frame) bool {
		h, ok := f.(frame.Have)
		return ok && h.Channel == 9 && slices.Equal(h.Ranges, []frame.Range{{First: 0, Count: 1}})
	}) {
		t.Errorf("who waits was told %v, want that leaf 0 is here", sent)
	}
}
