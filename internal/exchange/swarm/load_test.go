package swarm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// largeDAGs is how many DAGs of skeleton.NodesMax nodes reach servedBlocksMax.
const largeDAGs = swarm.ServedBlocksMax / skeleton.NodesMax

// library is a sender that has every DAG. The test plays its peers, and ends its Loads. DAG number i is opened on
// channel i, and has one leaf.
type library struct {
	*engine.Engine
	t     *testing.T
	now   time.Time
	inner []cid.Cid // the nodes of each DAG

	loads    []swarm.Load // under way
	admitted []int        // channels that were offered the leaf
	busy     []int        // channels that were ended as busy
	served   int          // leaves
}

func newLibrary(t *testing.T, nodes int) *library {
	return &library{Engine: engine.New(engine.Options{}), t: t, now: time.Unix(1e9, 0), inner: make([]cid.Cid, nodes)}
}

func (l *library) step(e any) {
	for _, a := range slices.Clone(l.Step(l.now, e)) {
		switch a := a.(type) {
		case swarm.Load:
			l.loads = append(l.loads, a)
		case swarm.Send:
			l.note(a.Frames)
			l.step(swarm.Sent{Peer: a.Peer})
		case swarm.Serve:
			l.served += len(a.Numbers)
			l.step(swarm.Served{Peer: a.Peer, Seq: a.Seq, Size: 100})
			l.say(a.Peer, frame.Got{Channel: a.Channel, Ranges: span(0, 1)})
		}
	}
}

func (l *library) note(frames []frame.Frame) {
	for _, f := range frames {
		switch f := f.(type) {
		case frame.Have:
			if len(f.Ranges) > 0 {
				l.admitted = append(l.admitted, int(f.Channel))
			}
		case frame.End:
			if f.Reason != frame.EndBusy {
				l.t.Errorf("got %+v, want only refusals as busy", f)
			}
			l.busy = append(l.busy, int(f.Channel))
		}
	}
}

func (l *library) say(p peer.ID, f frame.Frame) {
	l.step(swarm.Frames{Peer: p, Frames: []frame.Frame{f}})
}

// open has a peer open the DAGs from first to last.
func (l *library) open(p peer.ID, first, last int) {
	l.step(engine.Peer{Swarm: true, ID: p, RTT: 50 * ms})
	for i := first; i <= last; i++ {
		l.say(p, frame.Open{Channel: uint32(i), Root: cidOf(i)})
	}
}

// load ends the Loads one by one, and returns the most that were under way at a time.
func (l *library) load() (most int) {
	for len(l.loads) > 0 {
		most = max(most, len(l.loads))
		key := l.loads[0].Key
		l.loads = l.loads[1:]
		l.step(swarm.Loaded{Key: key, Index: swarm.Index{Leaves: []cid.Cid{cidOf(0)}, Sizes: []int{100}, Nodes: len(l.inner), Inner: l.inner}})
	}
	if err := l.Invariants(); err != nil {
		l.t.Fatal(err)
	}
	return most
}

func TestOpensWaitForTheirLoads(t *testing.T) {
	const many = 5 * swarm.LoadsMax
	l := newLibrary(t, 1)
	l.open("greedy", 1, many)
	l.open("modest", many+1, many+1)

	if most := l.load(); most != swarm.LoadsMax {
		t.Errorf("%d DAGs were walked at a time, want %d", most, swarm.LoadsMax)
	}
	if len(l.admitted) != many+1 || len(l.busy) > 0 {
		t.Errorf("admitted %v and refused %v, want all admitted", l.admitted, l.busy)
	}
	if place := slices.Index(l.admitted, many+1); place != swarm.LoadsMax {
		t.Errorf("the second peer has waited for %d DAGs, want only those under way", place)
	}
}

func TestOnlyDAGsWithoutChannelsArePruned(t *testing.T) {
	const many = 2 * swarm.IdleMax
	l := newLibrary(t, 1)
	l.open("a", 1, many)
	l.load()
	for i := range uint32(many) {
		l.now = l.now.Add(time.Second)
		l.say("a", frame.Request{Channel: i + 1, Ranges: span(0, 1)})
	}
	if l.served != many || len(l.busy) > 0 {
		t.Errorf("%d of %d DAGs were served, and %v were ended", l.served, many, l.busy)
	}

	l.step(engine.Peer{ID: "a"})
	l.open("b", many+1, many+1)
	l.load()
	if got := len(l.Swarm.Served()); got != swarm.IdleMax+1 {
		t.Errorf("%d DAGs are remembered, want %d idle ones and the one in use", got, swarm.IdleMax)
	}
}

func TestOnlyUnusedDAGsMakeRoom(t *testing.T) {
	const extra = largeDAGs + 1
	l := newLibrary(t, skeleton.NodesMax)
	l.open("a", 1, largeDAGs)
	l.load()
	l.now = l.now.Add(swarm.UnusedTime - time.Second)
	l.say("a", frame.Request{Channel: 1, Ranges: span(0, 1)})

	l.open("b", extra, extra)
	l.load()
	if !slices.Equal(l.busy, []int{extra}) {
		t.Fatalf("channels %v were ended, want only the new one", l.busy)
	}

	l.now, l.busy = l.now.Add(time.Second), nil
	l.open("b", extra, extra)
	l.load()
	if !slices.Equal(l.busy, []int{2}) || !slices.Contains(l.admitted, extra) {
		t.Errorf("ended %v and admitted %v, want the oldest unused DAG to give way", l.busy, l.admitted)
	}
}

// A DAG's size is unknown while it waits, so the limit must hold at the start of its walk.
func TestWaitingOpensKeepToTheLimitOfBlocks(t *testing.T) {
	const many = 4 * largeDAGs
	l := newLibrary(t, skeleton.NodesMax)
	l.open("a", 1, many)
	l.load()

	if got := len(l.admitted); got < largeDAGs || got > largeDAGs+swarm.LoadsMax {
		t.Errorf("%d large DAGs are served, want %d and those that were being walked", got, largeDAGs)
	}
	if got := len(l.admitted) + len(l.busy); got != many {
		t.Errorf("%d of %d channels have an answer", got, many)
	}
}

func TestOnlyReceiversThatHaveLeftAreEvicted(t *testing.T) {
	const many = swarm.ReceiversMax + 20
	l := newLibrary(t, 1)
	for i := range many {
		l.open(peer.ID(fmt.Sprint(i)), 1, 1)
		l.load()
	}
	if got := len(l.Swarm.Receivers(cidOf(1))); got != many {
		t.Errorf("%d of %d connected receivers are listed", got, many)
	}

	for i := 1; i < many; i++ {
		l.step(engine.Peer{ID: peer.ID(fmt.Sprint(i))})
	}
	l.open("new", 1, 1)
	list := l.Swarm.Receivers(cidOf(1))
	if len(list) != swarm.ReceiversMax || list[0].Peer != "0" || list[len(list)-2].Peer != peer.ID(fmt.Sprint(many-1)) {
		t.Errorf("got %d receivers, want %d with the one that has stayed and the latest to come", len(list), swarm.ReceiversMax)
	}
}

func TestDownloadsBeyondASendersChannelsFinish(t *testing.T) {
	for name, rate := range map[string]float64{"a short wait": 100 * mbit, "a wait of a minute": mbit} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, 1, 1, 1000)
			s.CheckEvery = 500
			seed, get := s.node(50*ms, rate), s.node(50*ms, 10*mbit)
			s.connect(seed, get)
			refusals := 0
			seed.intercept(func(action any) bool {
				send, _ := action.(swarm.Send)
				for _, f := range send.Frames {
					if end, ok := f.(frame.End); ok && end.Reason == frame.EndBusy {
						refusals++
					}
				}
				return true
			})

			left := swarm.ChannelsMax + 20
			for range left {
				file := s.Network.File(100, 32<<10, 16<<10)
				seed.KeepFile(file)
				get.Fetch(file.Cids(), 5*time.Minute, func(f *exchangetest.Fetch) {
					left--
					if !f.OK() {
						t.Errorf("a download has failed after %v: %v", f.Took, f.Failed)
					}
				})
			}
			s.Run(5*time.Minute, func() bool { return left == 0 })
			if left > 0 || refusals < 20 || s.Tally.Duplicates > 0 {
				t.Errorf("%d downloads are left after %d refusals, and %d blocks came twice", left, refusals, s.Tally.Duplicates)
			}
		})
	}
}
