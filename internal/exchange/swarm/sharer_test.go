package swarm_test

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// sharer is a machine that has all leaves of a DAG, and what it does.
type sharer struct {
	m       *engine.Engine
	now     time.Time
	n       int
	replies []swarm.Serve
}

const sharedSize = 256 << 10 // of each leaf

// newSharer makes one for n leaves, which "a" has opened a channel for.
func newSharer(n int) *sharer {
	s := &sharer{m: engine.New(engine.Options{}), now: time.Unix(0, 0), n: n}
	leaves, sizes := make([]cid.Cid, n), make([]int, n)
	for i := range leaves {
		leaves[i], sizes[i] = cidOf(i), sharedSize
	}
	s.comes("a")
	s.step(swarm.Loaded{Key: skeleton.Key{Root: cidOf(n)}, Index: swarm.Index{Leaves: leaves, Sizes: sizes, Nodes: 1}})
	return s
}

func (s *sharer) step(e any) {
	for _, a := range slices.Clone(s.m.Step(s.now, e)) {
		switch a := a.(type) {
		case swarm.Serve:
			s.replies = append(s.replies, a)
		case swarm.Send:
			s.m.Step(s.now, swarm.Sent{Peer: a.Peer})
		}
	}
}

// comes has a peer connect, and open a channel.
func (s *sharer) comes(p peer.ID) {
	s.step(engine.Peer{Swarm: true, ID: p, RTT: 50 * ms})
	s.step(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Open{Channel: 1, Root: cidOf(s.n), Leaves: s.n}}})
}

// ask has "a" ask for leaves.
func (s *sharer) ask(r frame.Range) {
	s.step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Request{Channel: 1, Ranges: []frame.Range{r}}}})
}

// arrive ends the oldest reply.
func (s *sharer) arrive() {
	p := s.replies[0]
	s.replies = s.replies[1:]
	s.step(swarm.Served{Peer: "a", Seq: p.Seq, Size: sharedSize * len(p.Numbers)})
	for _, i := range p.Numbers {
		s.step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Got{Channel: 1, Ranges: []frame.Range{{First: i, Count: 1}}}}})
	}
}

// sends has a machine take an event, and returns what it sends, all of which goes at once.
func sends(m *engine.Engine, now time.Time, e any) (list []swarm.Send) {
	for _, a := range slices.Clone(m.Step(now, e)) {
		if s, ok := a.(swarm.Send); ok {
			list = append(list, s)
			list = append(list, sends(m, now, swarm.Sent{Peer: s.Peer})...)
		}
	}
	return list
}

// numbersOf lists the numbers in ranges.
func numbersOf(list []frame.Range) (numbers []int) {
	for _, r := range list {
		for i := range r.Count {
			numbers = append(numbers, r.First+i)
		}
	}
	return numbers
}
