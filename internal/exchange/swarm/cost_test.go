package swarm_test

import (
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// bigDAG is a machine that knows a DAG of many leaves, and one peer.
type bigDAG struct {
	*sim
	m *engine.Engine
}

// newBigDAG starts with an event that loads the DAG. All leaves have the size, -1 if none is stored.
// It returns the frames that the peer is sent.
func newBigDAG(t *testing.T, size int, first func(*sim) any) (bigDAG, []frame.Frame) {
	b := bigDAG{newSim(t, 1, 1<<17, 8), engine.New(engine.Options{})}
	x := swarm.Index{Nodes: 1}
	for _, l := range b.Leaves {
		x.Leaves, x.Sizes = append(x.Leaves, l.Cid()), append(x.Sizes, size)
	}
	return b, b.feed(engine.Peer{Swarm: true, ID: "p"}, first(b.sim), swarm.Loaded{Key: skeleton.Key{Root: b.root}, Index: x})
}

func (b bigDAG) feed(events ...any) (sent []frame.Frame) {
	for k := 0; k < len(events); k++ {
		for _, a := range b.m.Step(b.Now(), events[k]) {
			if s, ok := a.(swarm.Send); ok {
				sent, events = append(sent, s.Frames...), append(events, swarm.Sent{Peer: "p"})
			}
		}
	}
	return sent
}

// cheaply fails if n times the frames take seconds. They should take milliseconds, as the driver's
// only loop waits meanwhile.
func (b bigDAG) cheaply(n int, frames ...frame.Frame) {
	b.t.Helper()
	began := time.Now()
	for k := range n {
		if b.feed(says(frames...)); time.Since(began) > 3*time.Second {
			b.t.Fatalf("%d of %T took %v", k+1, frames[0], time.Since(began))
		}
	}
	b.t.Logf("%v each", time.Since(began)/time.Duration(n))
}

func says(frames ...frame.Frame) any      { return swarm.Frames{Peer: "p", Frames: frames} }
func span(first, count int) []frame.Range { return []frame.Range{{First: first, Count: count}} }
func reading(s *sim) any                  { return fetch.DAG{Session: 1, Root: s.root, Order: fetch.Forward} }
func opening(s *sim) any                  { return says(frame.Open{Channel: 1, Root: s.root}) }

func TestCostOfVastMiss(t *testing.T) {
	b, sent := newBigDAG(t, -1, reading)
	channel := sent[0].(frame.Open).Channel
	b.feed(says(frame.Have{Channel: channel, Ranges: span(0, len(b.Leaves))}))
	b.cheaply(10, frame.Miss{Channel: channel, Reason: frame.MissChoked, Ranges: span(0, 1<<30)})
}

func TestCostOfScatteredCancel(t *testing.T) {
	b, _ := newBigDAG(t, 1<<20, opening)
	b.feed(says(frame.Request{Channel: 1, Ranges: span(0, frame.RequestedMax)}))
	cancel := frame.Cancel{Channel: 1}
	for i := range frame.RangesMax {
		cancel.Ranges = append(cancel.Ranges, span(frame.RequestedMax+2*i, 1)...)
	}
	b.cheaply(200, cancel)
}

func TestUnreadMissesAreBounded(t *testing.T) {
	b, _ := newBigDAG(t, 1<<20, opening)
	pulls := slices.Repeat([]frame.Frame{frame.Pull{Channel: 1, Tail: 2 << 20}}, 1000)
	for range 1000 {
		b.m.Step(b.Now(), says(pulls...)) // no Sent follows
	}
	if unread := len(b.feed(swarm.Sent{Peer: "p"})); unread == 0 || unread > skeleton.LeavesMax {
		t.Errorf("%d frames have waited, want some, and at most %d", unread, skeleton.LeavesMax)
	}
}

// Closing a channel does not end the write of its nodes, for which the driver holds a goroutine.
func TestUnreadNodesAreBounded(t *testing.T) {
	b, _ := newBigDAG(t, 1<<20, opening)
	writes := 0
	for range 2000 {
		for _, a := range b.m.Step(b.Now(), says(frame.Close{Channel: 1}, frame.Open{Channel: 1, Root: b.root, Nodes: true})) {
			if _, ok := a.(swarm.ServeNodes); ok {
				writes++
			}
		}
	}
	if writes == 0 || writes > 1000 {
		t.Errorf("%d writes are under way", writes)
	}
}

// A peer reads each leaf twice, and never acknowledges any.
func TestUnacknowledgedRepliesAreBounded(t *testing.T) {
	b, _ := newBigDAG(t, 100, opening)
	for k := range 4000 {
		for _, a := range slices.Clone(b.m.Step(b.Now(), says(frame.Request{Channel: 1, Ranges: span(k/2, 1)}))) {
			if s, ok := a.(swarm.Serve); ok {
				b.feed(swarm.Served{Peer: "p", Seq: s.Seq})
			}
		}
	}
	late := 0 // leaves whose replies are remembered
	for _, f := range b.feed(swarm.Sent{Peer: "p"}, says(frame.Cancel{Channel: 1, Ranges: span(0, 2000)})) {
		if miss, ok := f.(frame.Miss); ok {
			if late = miss.Ranges[0].Count; len(miss.Ranges) > 1 {
				t.Errorf("%d ranges for one run of leaves; overlaps cannot be encoded", len(miss.Ranges))
			}
		}
	}
	if late == 0 || late > 1000 {
		t.Errorf("%d leaves are remembered", late)
	}
}

// The leaves beyond a reader's reach must not be visited at each event.
func TestCostOfLeavesOutOfReach(t *testing.T) {
	b, sent := newBigDAG(t, -1, reading)
	b.feed(says(frame.Have{Channel: sent[0].(frame.Open).Channel, Ranges: span(1000, len(b.Leaves)-1000)}))
	b.cheaply(2000, frame.Idle{})
}

// A frame with too many ranges would be malformed.
func TestScatteredLeavesAreAnnouncedInParts(t *testing.T) {
	b, _ := newBigDAG(t, -1, opening)
	var held engine.Held
	for i := range frame.RangesMax + 1 {
		held.Blocks = append(held.Blocks, machine.Sized{Cid: b.Leaves[2*i].Cid(), Size: 8})
	}
	announced := 0
	for _, f := range b.feed(held) {
		if have, ok := f.(frame.Have); ok && len(have.Ranges) <= frame.RangesMax {
			announced += len(have.Ranges)
		}
	}
	if announced != len(held.Blocks) {
		t.Errorf("%d of %d leaves were announced in valid frames", announced, len(held.Blocks))
	}
}

// A grown window holds more tiny leaves than a peer queues. Each one beyond would be refused and requested again.
func TestRequestsFitThePeersQueue(t *testing.T) {
	b, sent := newBigDAG(t, -1, func(s *sim) any { return fetch.DAG{Session: 1, Root: s.root} })
	channel := sent[0].(frame.Open).Channel
	b.feed(says(frame.Allow{Size: 16 << 20}, frame.Have{Channel: channel, Ranges: span(0, len(b.Leaves))}))
	most := 0
	for i, l := range b.Leaves[:20_000] {
		now := b.Now().Add(50*time.Millisecond + time.Duration(i)*10*time.Microsecond)
		b.m.Step(now, swarm.Leaf{Peer: "p", Channel: channel, Number: i, Block: l})
		most = max(most, b.m.Downloads.Progress(1).Sources[0].Asked)
	}
	if most != frame.RequestedMax {
		t.Errorf("up to %d leaves are requested, want %d", most, frame.RequestedMax)
	}
}

// A frame for each small leaf would cost the sender more than the leaf does. The peer's queue bounds the requests for
// the tiny leaves, and its allowance those for the others.
func TestSmallLeavesAreRequestedInBatches(t *testing.T) {
	const leaves, framesMax = 40_000, 40_000 / 20
	for _, allowance := range []int{16 << 20, 256 << 10} {
		b, sent := newBigDAG(t, -1, func(s *sim) any { return fetch.DAG{Session: 1, Root: s.root} })
		channel := sent[0].(frame.Open).Channel
		b.feed(says(frame.Allow{Size: allowance}, frame.Have{Channel: channel, Ranges: span(0, len(b.Leaves))}))
		frames := 0
		for i, l := range b.Leaves[:leaves] {
			now := b.Now().Add(50*time.Millisecond + time.Duration(i)*10*time.Microsecond)
			for _, e := range []any{swarm.Leaf{Peer: "p", Channel: channel, Number: i, Block: l}, swarm.Sent{Peer: "p"}} {
				for _, a := range b.m.Step(now, e) {
					if s, ok := a.(swarm.Send); ok {
						frames += len(s.Frames)
					}
				}
			}
		}
		t.Logf("allowance %d: %d frames", allowance, frames)
		if frames == 0 || frames > framesMax {
			t.Errorf("allowance %d: %d frames for %d leaves, want up to %d", allowance, frames, leaves, framesMax)
		}
	}
}
