package swarm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// The liar's walk has as many leaves as the true one, in another order.
func TestFalseNumbersGetNoHonestSeedBanned(t *testing.T) {
	s := newSim(t, 1, 4, 64<<10)
	seed, liar, victim := s.node(50*ms, 10*mbit).fillUp(), s.node(10*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit)
	shifted := append(s.Cids()[2:], s.Cids()[1])
	victim.intercept(func(action any) bool {
		load, ok := action.(swarm.Load)
		if !ok || load.Leaves == nil {
			return true
		}
		index := swarm.Index{Leaves: load.Leaves, Sizes: []int{-1, -1, -1, -1}, Nodes: 1}
		s.After(0, func() { victim.Step(swarm.Loaded{Key: load.Key, Index: index}) })
		return false
	})
	liar.intercept(func(action any) bool {
		a, servesNodes := action.(swarm.ServeNodes)
		if servesNodes {
			s.After(10*ms, func() {
				victim.Keep(s.Root)
				victim.Step(swarm.Indexed{Peer: liar.ID, Channel: a.Channel, Leaves: shifted, Nodes: 1})
			})
		}
		_, servesLeaves := action.(swarm.Serve)
		return !servesNodes && !servesLeaves
	})

	ended := false
	seed.intercept(func(action any) bool {
		switch a := action.(type) {
		case swarm.Serve:
			t.Errorf("the seed sends the leaves %v, which the victim would take for forged", a.Numbers)
		case swarm.Send:
			for _, f := range a.Frames {
				end, ok := f.(frame.End)
				ended = ended || (ok && end.Reason == frame.EndWrong)
			}
		}
		return true
	})

	s.connect(liar, victim)
	victim.Step(fetch.DAG{Session: 1, Root: s.root})
	s.Run(time.Second, nil)
	s.disconnect(liar, victim)
	s.connect(seed, victim)
	if !s.Run(time.Minute, func() bool { return ended }) {
		t.Error("the seed has not ended the channel")
	}
}

// The sender of the nodes may have hidden leaves, so a peer that announces more than we count may be the honest one.
func TestAnnouncedLeavesBeyondOursAreNoFault(t *testing.T) {
	var out strings.Builder
	p := play(t, &out, "store none 2", "up ann bob", "fetch", "ann nodes", "bob open")
	beyond := []frame.Range{{Count: 16}}
	for _, f := range []frame.Frame{
		frame.Have{Channel: p.channels["bob"], Ranges: beyond},
		frame.HaveTail{Channel: p.channels["bob"], Number: 15, Tail: frame.SliceUnit},
		frame.Got{Channel: 1, Ranges: beyond},
	} {
		out.Reset()
		p.step(swarm.Frames{Peer: "bob", Frames: []frame.Frame{f}})
		if strings.Contains(out.String(), "report") {
			t.Errorf("after a %T: %s", f, &out)
		}
	}
}
