package swarm_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// TestOneSeed: a file from one peer takes what its line allows.
func TestOneSeed(t *testing.T) {
	for _, c := range []struct{ n, size int }{{1, 1000}, {64, 256 << 10}, {16, 1 << 20}, {3000, 4 << 10}} {
		s := newSim(t, 1, c.n, c.size)
		seed, get := s.node(50*ms, 100*mbit).fillUp(), s.node(50*ms, 100*mbit)
		s.connect(seed, get)
		began := s.Now()
		get.Step(fetch.DAG{Session: 1, Root: s.root})
		if !s.Run(time.Minute, func() bool { return !get.done.IsZero() }) {
			t.Fatalf("%d leaves of %d bytes: got %d", c.n, c.size, get.got)
		}
		limit := 50*ms + time.Duration(float64(c.n*c.size)/(100*mbit)*float64(time.Second))
		took := get.done.Sub(began)
		t.Logf("%d leaves of %d bytes: %v, limit %v", c.n, c.size, took, limit)
		if took > limit*11/10+5*ms {
			t.Errorf("%d leaves of %d bytes took %v, limit %v", c.n, c.size, took, limit)
		}
		if d := get.Swarm.Stats().DupLeaves; d > 0 {
			t.Errorf("%d duplicates from one seed", d)
		}
	}
}

// A peer that has a leaf, allows no bytes and sends none is not waited for longer than one that serves a crowd may need.
func TestAllowanceOfNothing(t *testing.T) {
	m, began := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(1)
	var channel uint32
	var lacks time.Time
	now := began
	step := func(e any) {
		for _, a := range m.Step(now, e) {
			switch a := a.(type) {
			case swarm.Send:
				for _, f := range a.Frames {
					if o, ok := f.(frame.Open); ok {
						channel = o.Channel
					}
				}
			}
		}
		if lacks.IsZero() && m.Downloads.Seeks(cidOf(0)) {
			lacks = now
		}
	}
	step(engine.Peer{Swarm: true, ID: "a", RTT: 50 * ms})
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Index: swarm.Index{Leaves: []cid.Cid{cidOf(0)}, Sizes: []int{-1}, Nodes: 1}})
	step(fetch.Want{Session: 1, Cids: []cid.Cid{cidOf(0)}})
	step(swarm.Sent{Peer: "a"})
	step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Allow{}}})
	step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Have{Channel: channel, Ranges: []frame.Range{{First: 0, Count: 1}}}}})
	for lacks.IsZero() && now.Sub(began) < 2*time.Minute {
		now = now.Add(500 * ms)
		step(engine.Wake{})
		if now.Sub(began)%time.Second == 0 { // it says that it lives
			step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Allow{}}})
		}
	}
	if took := lacks.Sub(began); lacks.IsZero() || took < upload.WaitMax || took > 45*time.Second {
		t.Errorf("the leaf is asked for elsewhere after %v", took)
	}
}

// TestSaysAndLacks: a peer that says again and again that it has a leaf, and sends a Miss whenever it is
// asked for it, does not keep the leaf from being looked for elsewhere; nor does it give hope of it, to
// those who fetch together, when nobody else has it.
func TestSaysAndLacks(t *testing.T) {
	for _, reason := range []frame.MissReason{frame.MissGone, frame.MissElsewhere} {
		for _, crowd := range []bool{false, true} {
			if asked, took := saysAndLacks(reason, crowd); took > 45*time.Second || asked < 2 {
				t.Errorf("miss for reason %d, crowd %v: asked %d times, given up after %v", reason, crowd, asked, took)
			}
		}
	}
}

// saysAndLacks tells how often such a peer is asked, after what time the leaf is given up, 2
// minutes if it is not.
func saysAndLacks(reason frame.MissReason, crowd bool) (asked int, took time.Duration) {
	m, began := engine.New(engine.Options{}), time.Unix(1000, 0)
	now, root := began, cidOf(1)
	one := []frame.Range{{First: 0, Count: 1}}
	channels := map[peer.ID]uint32{}
	lacked := false
	var say []frame.Frame
	step := func(e any) {
		for _, a := range m.Step(now, e) {
			switch a := a.(type) {
			case fetch.Fail:
				lacked = true
			case swarm.Send:
				for _, f := range a.Frames {
					switch f := f.(type) {
					case frame.Open:
						channels[a.Peer] = f.Channel
					case frame.Request, frame.Pull:
						asked++
						say = append(say, frame.Miss{Channel: channels[a.Peer], Reason: reason, Ranges: one})
					}
				}
			}
		}
	}
	step(engine.Peer{Swarm: true, ID: "liar", RTT: 50 * ms})
	if crowd {
		step(engine.Peer{Swarm: true, ID: "friend", RTT: 50 * ms})
	}
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Index: swarm.Index{Leaves: []cid.Cid{cidOf(0)}, Sizes: []int{-1}, Nodes: 1}})
	step(fetch.Want{Session: 1, Cids: []cid.Cid{cidOf(0)}})
	if crowd {
		step(swarm.Frames{Peer: "friend", Frames: []frame.Frame{
			frame.Have{Channel: channels["friend"]}, frame.Open{Channel: 7, Root: root, Leaves: 1},
		}})
	}
	for !lacked && now.Sub(began) < 2*time.Minute {
		now = now.Add(100 * ms)
		step(swarm.Sent{Peer: "liar"})
		step(swarm.Sent{Peer: "friend"})
		frames := append(say, frame.Have{Channel: channels["liar"], Ranges: one})
		say = nil
		step(swarm.Frames{Peer: "liar", Frames: frames})
	}
	return asked, now.Sub(began)
}

// TestBarEnds: a leaf that a peer would not send, as others have it, is asked of it again
// though nothing else happens.
func TestBarEnds(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(1)
	var asked []time.Time
	var channel uint32
	step := func(e any) {
		for _, a := range m.Step(now, e) {
			if s, ok := a.(swarm.Send); ok {
				for _, f := range s.Frames {
					switch f := f.(type) {
					case frame.Open:
						channel = f.Channel
					case frame.Request:
						asked = append(asked, now)
					}
				}
			}
		}
	}
	step(engine.Peer{Swarm: true, ID: "a", RTT: 50 * ms})
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Index: swarm.Index{Leaves: []cid.Cid{cidOf(0)}, Sizes: []int{-1}, Nodes: 1}})
	step(swarm.Sent{Peer: "a"})
	one := []frame.Range{{First: 0, Count: 1}}
	step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Have{Channel: channel, Ranges: one}}})
	step(swarm.Sent{Peer: "a"})
	step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Miss{Channel: channel, Reason: frame.MissElsewhere, Ranges: one}}})
	began := now
	for len(asked) < 2 && !m.Next().IsZero() && m.Next().Sub(began) < time.Minute {
		now = m.Next()
		step(engine.Wake{})
	}
	if len(asked) != 2 || asked[1].Sub(began) > 3*time.Second {
		t.Errorf("asked at %v", asked)
	}
}

// TestFirstIsUrgent: of many leaves that are waited for at once, as a reader does who looks
// ahead, that one is looked for elsewhere first without which he cannot go on.
func TestFirstIsUrgent(t *testing.T) {
	const n = 1000
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(n)
	leaves, sizes := make([]cid.Cid, n), make([]int, n)
	for i := range leaves {
		leaves[i], sizes[i] = cidOf(i), -1
	}
	m.Step(now, engine.Peer{Swarm: true, ID: "a", RTT: 50 * ms})
	m.Step(now, engine.Peer{Bitswap: true, Caps: bitswap.Caps{BlocksOnly: true}, ID: "b", RTT: 50 * ms})
	m.Step(now, fetch.DAG{Session: 1, Root: root, Order: fetch.Forward})
	m.Step(now, swarm.Loaded{Key: skeleton.Key{Root: root}, Index: swarm.Index{Leaves: leaves, Sizes: sizes, Nodes: 1}})
	m.Step(now, swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Open{Channel: 1, Root: root, Leaves: n}}})
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		m.Step(now, fetch.Want{Session: 1, Cids: leaves[i : i+1], Awaited: true})
	}
	for k := range 20 { // the peer gets on
		now = now.Add(time.Second)
		got := frame.Got{Channel: 1, Ranges: []frame.Range{{First: 900 + k, Count: 1}}}
		for _, a := range m.Step(now, swarm.Frames{Peer: "a", Frames: []frame.Frame{got}}) {
			if s, ok := a.(bitswap.Send); ok {
				if s.Entries[0].Cid != leaves[0] || s.Entries[1].Cid != leaves[1] {
					t.Errorf("%d leaves are looked for, the first is none of those that the reader needs next", len(s.Entries))
				}
				return
			}
		}
	}
	t.Error("no leaf is looked for elsewhere")
}

func cidOf(i int) cid.Cid { return blockOf(i).Cid() }

func blockOf(i int) block.Block {
	b, err := block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw})
	if err != nil {
		panic(err)
	}
	return b
}

// TestSeeds: several seeds share the work by what their lines allow, and nothing comes
// twice.
func TestSeeds(t *testing.T) {
	for _, ups := range [][]float64{{25, 25, 25, 25}, {50, 25, 15, 10}, {10, 15, 25, 50}, {90, 5, 4, 1}, {1, 4, 5, 90}, {4, 90, 1, 5}} {
		s := newSim(t, 1, 128, 128<<10)
		get := s.node(50*ms, 100*mbit)
		sum := 0.0
		for _, up := range ups {
			s.connect(get, s.node(50*ms, up*mbit).fillUp())
			sum += up
		}
		began := s.Now()
		get.Step(fetch.DAG{Session: 1, Root: s.root})
		if !s.Run(time.Minute, func() bool { return !get.done.IsZero() }) {
			t.Fatalf("%v: got %d", ups, get.got)
		}
		limit := 50*ms + time.Duration(128*128*1024/(sum*mbit)*float64(time.Second))
		took, dup := get.done.Sub(began), get.Swarm.Stats().DupLeaves
		t.Logf("%v: %v, limit %v, %d duplicates", ups, took, limit, dup)
		if took > limit*13/10 || dup > 1 {
			t.Errorf("%v: took %v, limit %v, %d duplicates", ups, took, limit, dup)
		}
	}
}

// TestSilent: peers that say they have all and send nothing cost some time, and no more.
func TestSilent(t *testing.T) {
	for _, silent := range []int{0, 1, 4, 8} {
		s := newSim(t, 1, 64, 256<<10)
		get := s.node(50*ms, 100*mbit)
		for range silent {
			o := s.node(20*ms, 100*mbit).fillUp()
			o.Manner = exchangetest.Boaster
			s.connect(get, o)
		}
		s.connect(get, s.node(50*ms, 100*mbit).fillUp())
		began := s.Now()
		get.Step(fetch.DAG{Session: 1, Root: s.root})
		if !s.Run(10*time.Minute, func() bool { return !get.done.IsZero() }) {
			t.Fatalf("%d silent: got %d", silent, get.got)
		}
		took := get.done.Sub(began)
		t.Logf("%d silent: %v; %v", silent, took, get.faults)
		if took > 3*time.Second {
			t.Errorf("%d silent peers: took %v", silent, took)
		}
	}
}

// TestRoundTrip: how far a peer is, is known from its answer to an Open.
func TestRoundTrip(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	m.Step(now, engine.Peer{Swarm: true, ID: "a"})
	m.Step(now, fetch.DAG{Session: 1, Root: cidOf(0)})
	for _, a := range slices.Clone(m.Step(now, swarm.Loaded{Key: skeleton.Key{Root: cidOf(0)}, Err: errors.New("not here")})) {
		if a, is := a.(swarm.Send); is {
			answer := frame.Have{Channel: a.Frames[0].(frame.Open).Channel}
			m.Step(now.Add(50*ms), swarm.Frames{Peer: "a", Frames: []frame.Frame{answer}})
		}
	}
	if rtt := m.Swarm.Table()[0].RTT; rtt != 50*ms {
		t.Errorf("the round trip is taken for %v, it is %v", rtt, 50*ms)
	}
}

// TestTableCounts: all that a peer has sent is in the table, also what came with the nodes.
func TestTableCounts(t *testing.T) {
	s := newSim(t, 1, 8, 16<<10)
	get, seed := s.node(20*ms, 1000*mbit), s.node(20*ms, 1000*mbit).fillUp()
	s.connect(seed, get)
	get.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(time.Minute, func() bool { return !get.done.IsZero() }) {
		t.Fatalf("got %d", get.got)
	}
	if in := get.Swarm.Table()[0].BytesIn; in != 8*16<<10 {
		t.Errorf("the table has %d bytes, want %d", in, 8*16<<10)
	}
}

// TestEmptyLeaf: an empty file comes as soon as any other.
func TestEmptyLeaf(t *testing.T) {
	s := newSim(t, 1, 1, 8)
	var err error
	if s.Leaves[0], err = block.New(nil, block.Prefix{Codec: cid.Raw}); err != nil {
		t.Fatal(err)
	}
	get, seed := s.node(20*ms, mbit), s.node(20*ms, mbit).fillUp()
	s.connect(seed, get)
	began := s.Now()
	get.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(time.Minute, func() bool { return !get.done.IsZero() }) || get.done.Sub(began) > 200*ms || len(get.faults) > 0 {
		t.Errorf("it came after %v, with faults %v", get.done.Sub(began), get.faults)
	}
}

// TestLeavesOut: a leaf counts as sent even if its acknowledgement overtakes the end of the write.
func TestLeavesOut(t *testing.T) {
	s := newSharer(1)
	leaf := frame.Range{First: 0, Count: 1}
	s.ask(leaf)
	s.step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Got{Channel: 1, Ranges: []frame.Range{leaf}}}})
	s.arrive()
	if n := s.m.Swarm.Stats().LeavesOut; n != 1 {
		t.Errorf("%d leaves out, want 1", n)
	}
}

// The nearest seed pushes its credit before the others are known to be faster.
func TestSlowFirstSeedIsRelievedEarly(t *testing.T) {
	s := newSim(t, 1, 64, 256<<10)
	slow, fast, reader := s.node(20*ms, 10*mbit).fillUp(), s.node(50*ms, 50*mbit).fillUp(), s.node(20*ms, 10*mbit)
	s.connect(reader, slow)
	s.connect(reader, fast)
	reader.Step(fetch.DAG{Session: 1, Root: s.root})
	s.Run(500*ms, nil)

	for _, p := range reader.Swarm.Table() {
		if p.Peer == slow.ID && p.Asked > 1<<20 {
			t.Errorf("the slow seed still owes %d bytes, want at most 1 MiB", p.Asked)
		}
	}
}
