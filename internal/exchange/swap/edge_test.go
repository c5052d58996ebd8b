package swap_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
)

// feed gives a machine events at one moment, checks it after each, and returns its actions of type A.
func feed[A swap.Action](n *node, events ...swap.Event) (list []A) {
	n.s.t.Helper()
	for _, e := range events {
		for _, a := range n.Swap.Step(n.s.Now(), e) {
			if a, ok := a.(A); ok {
				list = append(list, a)
			}
		}
		if err := n.Swap.Invariants(); err != nil {
			n.s.t.Fatalf("after %T: %v", e, err)
		}
	}
	return list
}

// TestRepeatedWant: asking again and again for a missing block costs us no more memory.
func TestRepeatedWant(t *testing.T) {
	s := newSim(t, 1)
	n, c := s.node(0, 0, false), s.blocks(1, 8)[0]
	n.Step(swap.PeerUp{Peer: "p"})
	for range 3000 {
		sends := feed[swap.Send](n,
			swap.Received{Peer: "p", Entries: []swap.Entry{{Cid: c, SendDontHave: true}}},
			swap.Looked{Peer: "p", Blocks: []swap.Sized{{Cid: c, Size: -1}}},
			swap.Sent{Peer: "p"})
		if len(sends) != 1 || len(sends[0].DontHaves) != 1 {
			t.Fatalf("answered %v, want one DONT_HAVE", sends)
		}
	}
}

// TestBannedMidMessage: a good block behind the junk that got a peer banned does not bring it back.
func TestBannedMidMessage(t *testing.T) {
	s := newSim(t, 1)
	n := s.node(0, 0, false)
	cids := s.blocks(2, 8, n)
	bans := feed[swap.Ban](n,
		swap.PeerUp{Peer: "p"},
		swap.Want{Session: 1, Cids: cids[:1]},
		swap.Received{Peer: "p", JunkSize: 1},
		swap.Received{Peer: "p", JunkSize: 1},
		swap.Received{Peer: "p", JunkSize: 1, Blocks: []block.Block{n.Store[cids[0]]}},
		swap.Want{Session: 1, Cids: cids[1:]})
	if peers := n.Swap.SessionPeers(1); len(bans) != 1 || len(peers) > 0 {
		t.Errorf("after %d bans the session has the peers %v", len(bans), peers)
	}
}

// TestDropOfAnothersWant: dropping what only another session wants does not raise the search limit.
func TestDropOfAnothersWant(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, true), s.blocks(100, 8)
	limit := len(feed[swap.Find](n, swap.Want{Session: 1, Cids: cids}))
	got := len(feed[swap.Find](n,
		swap.Begin{Session: 2, Root: cids[0]},
		swap.Drop{Session: 2, Cids: cids},
		swap.Want{Session: 2, Cids: s.blocks(100, 8)}))
	if got != limit {
		t.Errorf("%d provider searches at a time, want %d", got, limit)
	}
}

// TestWantedAgainDuringDial: the end of an earlier want's dial does not count for the new want's.
func TestWantedAgainDuringDial(t *testing.T) {
	s := newSim(t, 1)
	n, c := s.node(0, 0, true), s.blocks(1, 8)[0]
	want := swap.Want{Session: 1, Cids: []cid.Cid{c}}
	fails := feed[swap.Fail](n,
		want, swap.Provider{Cid: c, Peer: "p"}, swap.Drop(want),
		want, swap.Provider{Cid: c, Peer: "q"}, swap.DialFailed{Peer: "p"})
	for range 5 {
		s.Run(2*time.Second, nil)
		fails = append(fails, feed[swap.Fail](n, swap.Found{Cid: c})...)
	}
	if len(fails) > 0 {
		t.Errorf("gave up while a provider was being dialled: %v", fails)
	}
}

// Each DONT_HAVE that nobody asked for is answered with a cancel. Those must not pile up.
func TestUnaskedDontHaves(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, false), s.blocks(1, 8)
	for i := range 40 { // more than are asked at first
		feed[swap.Send](n, swap.PeerUp{Peer: peer.ID(fmt.Sprint(i))})
	}
	feed[swap.Send](n, swap.Want{Session: 1, Cids: cids}, swap.Tell{Peer: "39", Entries: []swap.Entry{{Cid: cids[0], Cancel: true}}})
	feed[swap.Send](n, swap.Received{Peer: "39", DontHaves: slices.Repeat(cids, 5000)})
	if sends := feed[swap.Send](n, swap.Sent{Peer: "39"}); len(sends) != 1 || len(sends[0].Entries) > 1000 {
		t.Errorf("%d messages, want one with at most 1000 cancels", len(sends))
	}
}

// A DONT_HAVE overrides the HAVE before it.
func TestHaveTakenBack(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, false), s.blocks(1, 8)
	feed[swap.Send](n, swap.PeerUp{Peer: "p"}, swap.Want{Session: 1, Cids: cids}, swap.Sent{Peer: "p"})
	dont := swap.Received{Peer: "p", DontHaves: cids}
	if sends := feed[swap.Send](n, dont, swap.Received{Peer: "p", Haves: cids}, swap.Sent{Peer: "p"}); len(sends) != 1 {
		t.Fatalf("sent %v after a HAVE, want one request", sends)
	}
	if sends := feed[swap.Send](n, dont); len(sends) > 0 {
		t.Errorf("the peer is asked again: %v", sends)
	}
}
