package swarm_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// TestNobodyKnows: peers that fetch the same do not wait for each other for ever, nor for one
// that never answers, when nobody has it.
func TestNobodyKnows(t *testing.T) {
	s := newSim(t, 1, 8, 1000)
	a, b := s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit)
	mute, refuses := s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit)
	mute.Manner = exchangetest.Mute
	s.connect(a, b)
	s.connect(a, mute)
	s.connect(b, refuses)
	began := s.Now()
	a.fetchRoot()
	b.fetchRoot()
	if !s.Run(2*time.Second, b.seeksRoot) {
		t.Errorf("after %v it is not clear that nobody knows the DAG", s.Now().Sub(began))
	}
	if !s.Run(18*time.Second, a.seeksRoot) {
		t.Error("the mute peer is awaited for ever")
	}
}

// TestGuesses: who is connected to very many does not ask them all, but at once one that is said
// to have it.
func TestGuesses(t *testing.T) {
	const peers, guesses = 200, 64
	s := newSim(t, 1, 8, 1000)
	get, seed := s.node(50*ms, 10*mbit), s.node(80*ms, 10*mbit).fillUp() // which is the farthest, and so the last
	get.Search = true
	get.Start()
	s.connect(get, seed)
	for range peers {
		s.connect(get, s.node(50*ms, 10*mbit))
	}
	began := s.Now()
	get.Do = func(action any) {
		if _, isFind := action.(fetch.Find); !isFind {
			get.watch(action)
		}
	}
	get.fetchRoot()
	if settled := s.Run(2*time.Second, get.seeksRoot); !settled || get.opens != guesses {
		t.Fatalf("asked %d after %v, settled: %t", get.opens, s.Now().Sub(began), settled)
	}
	s.Run(200*ms, nil) // until the lookup begins
	get.Step(fetch.Provider{Peer: seed.ID, Cid: s.root})
	s.Run(0, nil)
	if get.opens != guesses+1 {
		t.Errorf("asked %d peers, want the provider too", get.opens)
	}
	s.Run(time.Second, func() bool { return !get.done.IsZero() })
	if get.done.IsZero() {
		t.Errorf("got %d leaves", get.got)
	}
}

// TestSeekersAreFew: of peers who fetch a DAG as well, and do not know it yet, no more are asked
// because those that had refused may be asked again.
func TestSeekersAreFew(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(0)
	opened := 0
	var step func(any)
	step = func(e any) {
		for _, a := range slices.Clone(m.Step(now, e)) {
			s, ok := a.(swarm.Send)
			if !ok {
				continue
			}
			step(swarm.Sent{Peer: s.Peer})
			for _, f := range s.Frames {
				o, ok := f.(frame.Open)
				if !ok {
					continue
				}
				opened++
				if opened%2 == 0 {
					step(swarm.Frames{Peer: s.Peer, Frames: []frame.Frame{frame.End{Channel: o.Channel, Reason: frame.EndUnknown}}})
				} else {
					step(swarm.Frames{Peer: s.Peer, Frames: []frame.Frame{frame.Have{Channel: o.Channel}}})
				}
			}
		}
	}
	for i := range 60 {
		step(engine.Peer{Swarm: true, ID: peer.ID(fmt.Sprintf("p%02d", i)), RTT: 50 * ms})
	}
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Err: errors.New("not here")})
	first := opened
	for end := now.Add(time.Minute); now.Before(end); {
		now = now.Add(100 * ms)
		step(engine.Wake{})
	}
	if again := opened - first; first < 60 || again > 15 {
		t.Errorf("%d were asked, and %d more in a minute", first, again)
	}
}

// TestLastOneGoes: that nobody knows a DAG is clear when the last peer goes that had not
// said so.
func TestLastOneGoes(t *testing.T) {
	s := newSim(t, 1, 8, 1000)
	get, refuses, mute := s.node(50*ms, 10*mbit), s.node(20*ms, 10*mbit), s.node(100*ms, 10*mbit)
	mute.Manner = exchangetest.Mute
	s.connect(get, refuses)
	s.connect(get, mute)
	get.fetchRoot()
	if s.Run(500*ms, get.seeksRoot) {
		t.Fatal("settled before the peer has gone")
	}
	s.disconnect(get, mute)
	if !s.Run(time.Second, get.seeksRoot) {
		t.Error("not settled after the peer has gone")
	}
}

// TestNodesNeverCome: beside a peer that is alive, and of whose nodes none come, another is
// asked, and the blocks can soon be asked for by name.
func TestNodesNeverCome(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cid.NewCidV1(cid.DagProtobuf, []byte("\x12\x20root56789012345678901234567890\x00\x00"))
	m.Step(now, engine.Peer{Swarm: true, ID: "a", RTT: 50 * ms})
	m.Step(now, fetch.DAG{Session: 1, Root: root})
	m.Step(now, fetch.Want{Session: 1, Cids: []cid.Cid{root}})
	asked, opened := map[peer.ID]uint32{}, map[peer.ID]uint32{}
	var settled time.Time
	look := func(actions []any) {
		if m.Downloads.Seeks(root) && settled.IsZero() {
			settled = now
		}
		for _, a := range actions {
			if s, ok := a.(swarm.Send); ok {
				for _, f := range s.Frames {
					if o, ok := f.(frame.Open); ok {
						asked[s.Peer] = o.Channel
						if o.Nodes {
							opened[s.Peer] = o.Channel
						}
					}
				}
			}
		}
	}
	look(m.Step(now, swarm.Loaded{Key: skeleton.Key{Root: root}, Err: errors.New("not here")}))
	look(m.Step(now, swarm.Sent{Peer: "a"}))
	look(m.Step(now, engine.Peer{Swarm: true, ID: "b", RTT: 100 * ms}))
	look(m.Step(now, swarm.Frames{Peer: "b", Frames: []frame.Frame{frame.Have{Channel: asked["b"], Ranges: []frame.Range{{First: 0, Count: 1}}}}}))
	if len(opened) != 1 {
		t.Fatalf("%d peers were asked for the nodes", len(opened))
	}
	look(m.Step(now, swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Have{Channel: asked["a"], Ranges: []frame.Range{{First: 0, Count: 1}}}}}))
	began, beside := now, time.Time{}
	for now.Sub(began) < 10*time.Second {
		now = now.Add(100 * ms)
		for _, p := range []peer.ID{"a", "b"} {
			look(m.Step(now, swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Allow{Size: 1 << 20}}}))
			look(m.Step(now, swarm.Sent{Peer: p}))
		}
		if len(opened) == 2 && beside.IsZero() {
			beside = now
		}
	}
	if took := beside.Sub(began); beside.IsZero() || took < 150*ms || took > 400*ms {
		t.Errorf("another was asked after %v", took)
	}
	if took := settled.Sub(began); settled.IsZero() || took > 6*time.Second {
		t.Errorf("settled after %v", took)
	}
}

// TestNodesFromMany: the more peers are late with the nodes, the more others are asked at a time,
// but not many; and a peer that has sent some may take longer over the next.
func TestNodesFromMany(t *testing.T) {
	if got, want := sourcesOf(false), []int{1, 3, 7, 8}; !slices.Equal(got, want) {
		t.Errorf("of silent peers %v were asked for the nodes, want %v", got, want)
	}
	if got, want := sourcesOf(true), []int{1, 3}; !slices.Equal(got, want) {
		t.Errorf("beside one that sends some %v were asked for the nodes, want %v", got, want)
	}
}

// sourcesOf tells how many peers of eight have been asked for nodes within 1.1 s, each time it is
// more. If walks is set, the second of them sends some as soon as it is asked.
func sourcesOf(walks bool) []int {
	m, now := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(0)
	all := []peer.ID{"a", "b", "c", "d", "e", "f", "g", "h"}
	for i, p := range all {
		m.Step(now, engine.Peer{Swarm: true, ID: p, RTT: time.Duration(50+i) * ms})
	}
	var asked []peer.ID // for the nodes, in order
	channels := map[peer.ID]uint32{}
	look := func(e any) {
		for _, a := range m.Step(now, e) {
			if s, ok := a.(swarm.Send); ok {
				for _, f := range s.Frames {
					if o, ok := f.(frame.Open); ok {
						channels[s.Peer] = o.Channel
						if o.Nodes {
							asked = append(asked, s.Peer)
						}
					}
				}
			}
		}
	}
	look(fetch.DAG{Session: 1, Root: root})
	look(swarm.Loaded{Key: skeleton.Key{Root: root}, Err: errors.New("not here")})
	for _, p := range all { // all say that they have something
		look(swarm.Sent{Peer: p})
		look(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Have{Channel: channels[p], Ranges: []frame.Range{{First: 0, Count: 1}}}}})
	}
	counts := []int{len(asked)}
	for range 22 { // 1.1 s
		now = now.Add(50 * ms)
		look(engine.Wake{})
		for _, p := range all {
			look(swarm.Sent{Peer: p})
		}
		if n := len(asked); n > counts[len(counts)-1] {
			counts = append(counts, n)
			if walks {
				look(swarm.Walked{Peer: asked[1], Channel: channels[asked[1]]}) // the second sends some
			}
		}
	}
	return counts
}

// TestNodesFromTwo: if two are asked for the nodes because a third keeps them back, the leaves that
// follow the nodes unasked come from one of them alone.
func TestNodesFromTwo(t *testing.T) {
	s := newSim(t, 1, 32, 64<<10)
	get, mute := s.node(50*ms, 10*mbit), s.node(10*ms, 10*mbit).fillUp()
	mute.Manner = exchangetest.Mute
	s.connect(get, mute)
	for range 2 {
		s.connect(get, s.node(50*ms, 10*mbit).fillUp())
	}
	get.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(time.Minute, func() bool { return !get.done.IsZero() }) {
		t.Fatalf("%d leaves have come", get.got)
	}
	if st := get.Swarm.Stats(); st.DupLeaves > 1 || get.opens < 4 {
		t.Errorf("%d leaves came twice, after %d Opens", st.DupLeaves, get.opens)
	}
}

// TestMuteNewcomers: peers that come one after the other, and never answer, do not keep a fetch from
// looking elsewhere.
func TestMuteNewcomers(t *testing.T) {
	began := time.Unix(1000, 0)
	m, now := engine.New(engine.Options{}), began
	root := cidOf(0)
	m.Step(now, engine.Peer{Swarm: true, ID: "0", RTT: 50 * ms})
	m.Step(now, fetch.DAG{Session: 1, Root: root})
	m.Step(now, swarm.Loaded{Key: skeleton.Key{Root: root}, Err: errors.New("not here")})
	m.Step(now, fetch.Want{Session: 1, Cids: []cid.Cid{root}})
	for k := 0; now.Sub(began) < time.Minute; k++ {
		e := any(engine.Wake{})
		if k%30 == 7 { // each 3 s
			e = engine.Peer{Swarm: true, ID: peer.ID(fmt.Sprint(k)), RTT: 50 * ms}
		}
		now = now.Add(100 * ms)
		sends(m, now, e)
		if m.Downloads.Seeks(root) {
			if took := now.Sub(began); took > 11*time.Second {
				t.Errorf("settled after %v", took)
			}
			return
		}
	}
	t.Error("not settled after a minute")
}

// TestAliveAndMute: a peer that is alive and never answers an Open is left alone in the end,
// although nobody else is there.
func TestAliveAndMute(t *testing.T) {
	m, began := engine.New(engine.Options{}), time.Unix(0, 0)
	root := cidOf(0)
	m.Step(began, engine.Peer{Swarm: true, ID: "a", RTT: 50 * ms})
	m.Step(began, fetch.DAG{Session: 1, Root: root})
	m.Step(began, swarm.Loaded{Key: skeleton.Key{Root: root}, Err: errors.New("not here")})
	for now := began; now.Sub(began) < 2*time.Minute; now = now.Add(time.Second) {
		for _, e := range []any{swarm.Sent{Peer: "a"}, engine.Wake{}, swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Allow{Size: 1 << 20}}}} {
			for _, a := range m.Step(now, e) {
				if _, ok := a.(machine.Report); ok {
					t.Fatal("what is alive was reported as it spoke")
				}
				if send, ok := a.(swarm.Send); !ok || !isClose(send.Frames[0]) {
					continue
				}
				if took := now.Sub(began); took < time.Minute || took > 62*time.Second {
					t.Errorf("left alone after %v", took)
				}
				return
			}
		}
	}
	t.Error("never left alone")
}

func isClose(f frame.Frame) bool {
	_, is := f.(frame.Close)
	return is
}

// A peer closes its channel while we still seek the DAG ourselves. Nothing of the channel may remain.
func TestCloseOfPendingChannel(t *testing.T) {
	s := newSim(t, 1, 8, 1000)
	stays, leaves := s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit)
	s.connect(stays, leaves)
	stays.Step(fetch.DAG{Session: 1, Root: s.root})
	leaves.Step(fetch.DAG{Session: 1, Root: s.root})
	s.Run(200*ms, nil)
	leaves.Step(fetch.Close{Session: 1})
	s.Run(200*ms, nil)
	s.connect(stays, s.node(50*ms, 10*mbit).fillUp())
	if !s.Run(time.Minute, func() bool { return !stays.done.IsZero() }) {
		t.Fatalf("got %d leaves", stays.got)
	}
	stays.Step(fetch.Close{Session: 1})
	if err := s.Settle(time.Hour); err != nil {
		t.Error(err)
	}
}
