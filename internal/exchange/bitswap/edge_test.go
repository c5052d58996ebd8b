package bitswap_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// feed gives a machine events at one moment, checks it after each, and returns its actions of type A.
func feed[A any](n *node, events ...any) (list []A) {
	n.s.t.Helper()
	for _, e := range events {
		for _, a := range n.Engine.Step(n.s.Now(), e) {
			if a, ok := a.(A); ok {
				list = append(list, a)
			}
		}
		if err := n.Engine.Invariants(); err != nil {
			n.s.t.Fatalf("after %T: %v", e, err)
		}
	}
	return list
}

// TestRepeatedWant: asking again and again for a missing block costs us no more memory.
func TestRepeatedWant(t *testing.T) {
	s := newSim(t, 1)
	n, c := s.node(0, 0, false), s.blocks(1, 8)[0]
	n.Step(engine.Peer{Bitswap: true, ID: "p"})
	for range 3000 {
		sends := feed[bitswap.Send](n,
			bitswap.Received{Peer: "p", Entries: []bitswap.Entry{{Cid: c, SendDontHave: true}}},
			bitswap.Looked{Peer: "p", Blocks: []machine.Sized{{Cid: c, Size: -1}}},
			bitswap.Sent{Peer: "p"})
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
	bans := feed[machine.Ban](n,
		engine.Peer{Bitswap: true, ID: "p"},
		fetch.Want{Session: 1, Cids: cids[:1]},
		bitswap.Received{Peer: "p", JunkSize: 1},
		bitswap.Received{Peer: "p", JunkSize: 1},
		bitswap.Received{Peer: "p", JunkSize: 1, Blocks: []block.Block{n.Store[cids[0]]}},
		fetch.Want{Session: 1, Cids: cids[1:]})
	if peers := n.Downloads.Peers(1); len(bans) != 1 || len(peers) > 0 {
		t.Errorf("after %d bans the session has the peers %v", len(bans), peers)
	}
}

// TestDropOfAnothersWant: dropping what only another session wants does not raise the search limit.
func TestDropOfAnothersWant(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, true), s.blocks(100, 8)
	limit := len(feed[fetch.Find](n, fetch.Want{Session: 1, Cids: cids}))
	got := len(feed[fetch.Find](n,
		fetch.Restrict{Session: 2},
		fetch.Drop{Session: 2, Cids: cids},
		fetch.Want{Session: 2, Cids: s.blocks(100, 8)}))
	if got != limit {
		t.Errorf("%d provider searches at a time, want %d", got, limit)
	}
}

// TestWantedAgainDuringDial: the end of an earlier want's dial does not count for the new want's.
func TestWantedAgainDuringDial(t *testing.T) {
	s := newSim(t, 1)
	n, c := s.node(0, 0, true), s.blocks(1, 8)[0]
	want := fetch.Want{Session: 1, Cids: []cid.Cid{c}}
	fails := feed[fetch.Fail](n,
		want, fetch.Provider{Cid: c, Peer: "p"}, fetch.Drop{Session: 1, Cids: want.Cids},
		want, fetch.Provider{Cid: c, Peer: "q"}, fetch.DialFailed{Peer: "p"})
	for range 5 {
		s.Run(2*time.Second, nil)
		fails = append(fails, feed[fetch.Fail](n, fetch.Found{Cid: c})...)
	}
	if len(fails) > 0 {
		t.Errorf("gave up while a provider was being dialled: %v", fails)
	}
}

// A DONT_HAVE that nobody has asked for costs no message.
func TestUnaskedDontHaves(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, false), s.blocks(1, 8)
	for i := range 40 { // more than are asked at first
		feed[bitswap.Send](n, engine.Peer{Bitswap: true, ID: peer.ID(fmt.Sprint(i))})
	}
	feed[bitswap.Send](n, fetch.Want{Session: 1, Cids: cids})
	if sends := feed[bitswap.Send](n, bitswap.Received{Peer: "39", DontHaves: slices.Repeat(cids, 5000)}); len(sends) > 0 {
		t.Errorf("sent %v, want nothing", sends)
	}
}

// A DONT_HAVE overrides the HAVE before it.
func TestHaveTakenBack(t *testing.T) {
	s := newSim(t, 1)
	n, cids := s.node(0, 0, false), s.blocks(1, 8)
	feed[bitswap.Send](n, engine.Peer{Bitswap: true, ID: "p"}, fetch.Want{Session: 1, Cids: cids}, bitswap.Sent{Peer: "p"})
	dont := bitswap.Received{Peer: "p", DontHaves: cids}
	if sends := feed[bitswap.Send](n, dont, bitswap.Received{Peer: "p", Haves: cids}, bitswap.Sent{Peer: "p"}); len(sends) != 1 {
		t.Fatalf("sent %v after a HAVE, want one request", sends)
	}
	if sends := feed[bitswap.Send](n, dont); len(sends) > 0 {
		t.Errorf("the peer is asked again: %v", sends)
	}
}
