package bitswap_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestKeptWants: who asks before we have the block is told when we do.
func TestKeptWants(t *testing.T) {
	s := newSim(t, 6)
	a, b := s.node(50*ms, 100*mbps, true), s.node(50*ms, 100*mbps, false)
	s.connect(a, b)
	later := s.node(50*ms, 100*mbps, false) // only holds the blocks until then
	cids := s.blocks(20, 5000, later)
	a.want(1, cids...)
	s.After(time.Second, func() {
		var held engine.Held
		for _, c := range cids {
			b.Store[c] = later.Store[c]
			held.Blocks = append(held.Blocks, machine.Sized{Cid: c, Size: 5000})
		}
		b.Step(held)
	})
	s.Run(time.Minute, a.done)
	s.took(a, s.Now())
}

// TestBounded: a peer that asks for everything costs a bounded amount.
func TestBounded(t *testing.T) {
	s := newSim(t, 7)
	n, flood := s.node(50*ms, 100*mbps, false), s.node(50*ms, 1e12, false)
	s.connect(n, flood)
	cids := s.blocks(5000, 8)
	for _, dont := range []bool{false, true} {
		var e bitswap.Received
		for _, c := range cids {
			e.Entries = append(e.Entries, bitswap.Entry{Cid: c, SendDontHave: dont})
		}
		e.Peer = flood.ID
		n.Step(e)
		s.Run(time.Second, nil)
		if w := n.Bitswap.Table()[0].Wants; w > 1024 {
			t.Errorf("%d wants are kept", w)
		}
	}
	s.disconnect(n, flood)
	if len(n.Bitswap.Table()) != 0 {
		t.Error("the peer is not forgotten")
	}
}

// TestStuckReaders: peers that ask and do not read do not use up what may be
// sent to others.
func TestStuckReaders(t *testing.T) {
	m := engine.New(engine.Options{WritingSizeMax: 8 << 20})
	s := newSim(t, 8)
	big := s.blocks(1, 8)[0]
	now := s.Now()
	ask := func(p peer.ID) (served bool) {
		m.Step(now, engine.Peer{Bitswap: true, ID: p})
		m.Step(now, bitswap.Received{Peer: p, Entries: []bitswap.Entry{{Cid: big}}})
		for _, a := range m.Step(now, bitswap.Looked{Peer: p, Blocks: []machine.Sized{{Cid: big, Size: 1 << 20}}}) {
			_, serve := a.(bitswap.Serve)
			served = served || serve
		}
		if err := m.Invariants(); err != nil {
			t.Fatal(err)
		}
		return served
	}
	for i := range 50 {
		ask(peer.ID(fmt.Sprintf("stuck%d", i)))
	}
	if ask("honest1") {
		t.Fatal("the limit does not hold")
	}
	for range 60 { // each second the first in the queue turns out to be stuck
		now = now.Add(time.Second)
		for _, a := range m.Step(now, engine.Wake{}) {
			if a, ok := a.(bitswap.Serve); ok && a.Peer == "honest1" {
				return
			}
		}
	}
	t.Error("an honest peer is never served")
}

// TestCrowd: a seed whose uplink is no better than that of those who ask serves few at a
// time, and each another block, so that they can serve each other.
func TestCrowd(t *testing.T) {
	testbed.Long(t)
	const seeds = 6 // one run takes from 2.5 to 3.1 times the bound
	mean := 0.0
	for seed := range uint64(seeds) {
		mean += crowd(newSim(t, seed)) / seeds
	}
	if mean > 3 { // 19 if the seed serves all at once
		t.Errorf("took %.2f times the bound", mean)
	}
}

// crowd returns its time as a multiple of the bound.
func crowd(s *sim) float64 {
	s.CheckEvery = 0
	const peers, size = 24, 256 << 10
	seed := s.node(50*ms, 10*mbps, false)
	cids := s.blocks(32, size, seed)
	crowd := []*node{seed}
	for range peers {
		n := s.node(50*ms, 10*mbps, false)
		for _, o := range crowd {
			s.connect(n, o)
		}
		crowd = append(crowd, n)
	}
	began := s.Now()
	for _, n := range crowd[1:] {
		n.want(1, cids...)
	}
	dups := int64(0)
	for _, n := range crowd[1:] {
		s.Run(10*time.Minute, n.done)
		s.took(n, began)
		dups += n.Bitswap.Stats().DupBytes
	}
	all := float64(len(cids) * size)
	bound := time.Duration(all / (10 * mbps) * float64(time.Second))
	copies := float64(seed.Bitswap.Stats().BytesOut) / all
	share := float64(dups) / all / peers
	if copies > 3 || share > 0.5 { // 19 copies and 92 % if it serves all at once
		s.t.Errorf("%.1f copies from the seed, %.1f %% twice", copies, 100*share)
	}
	return float64(s.Elapsed()) / float64(bound)
}

// TestUploadLimit: what a limit allows is sent to peers in turn; one that is near is not in that turn.
func TestUploadLimit(t *testing.T) {
	s := newSim(t, 9)
	seed, nigh := s.node(20*ms, 100*mbps, false), s.node(20*ms, 100*mbps, false)
	const n, size = 32, 64 << 10
	cids := s.blocks(n, size, seed)
	seed.Step(engine.Limits{Up: mbps})
	s.connect(seed, nigh)
	seed.Step(engine.Peer{Bitswap: true, ID: nigh.ID, Near: true})
	far := []*node{s.node(20*ms, 100*mbps, false), s.node(20*ms, 100*mbps, false)}
	s.connect(seed, far[0])
	s.connect(seed, far[1])
	began := s.Now()
	nigh.want(1, cids...)
	far[0].want(1, cids[:n/2]...)
	far[1].want(1, cids[n/2:]...)
	s.Run(time.Minute, func() bool { return doneAll([]*node{nigh, far[0], far[1]}) })
	bound := time.Duration(n * size / mbps * float64(time.Second))
	if took := s.took(nigh, began); took > bound/10 {
		t.Errorf("the peer that is near had all after %v, at the limit it takes %v", took, bound)
	}
	for _, f := range far {
		if took := s.took(f, began); took > bound*11/10 || took < bound*8/10 {
			t.Errorf("%s had all after %v, the limit allows %v", f.ID, took, bound)
		}
	}
}

// TestDownloadLimit: of many peers no more is asked for than a limit lets pass soon, or two blocks,
// but of those that are near.
func TestDownloadLimit(t *testing.T) {
	for _, near := range []bool{false, true} {
		s := newSim(t, 10)
		get := s.node(20*ms, 100*mbps, false)
		get.Step(engine.Limits{Down: mbps})
		var seeds []*node
		for range 8 {
			seeds = append(seeds, s.node(20*ms, 10*mbps, false))
		}
		root, cids := s.blocks(1, 100, seeds...), s.blocks(64, 256<<10, seeds...)
		for _, seed := range seeds {
			s.connect(seed, get)
			get.Step(engine.Peer{Bitswap: true, ID: seed.ID, Near: near})
		}
		get.want(1, root...)
		s.Run(time.Minute, get.done)
		get.want(1, cids...)
		most := 0
		s.Run(time.Minute, func() bool {
			asked := 0
			for _, p := range get.Bitswap.Table() {
				asked += p.Asked
			}
			most = max(most, asked)
			return get.done()
		})
		s.took(get, s.Now())
		if bounded := most <= 2*256<<10; bounded == near {
			t.Errorf("near %v: %d bytes were asked for at a time", near, most)
		}
	}
}

// TestManyBlocksServed: a want stays what it was while more blocks pass than are remembered.
func TestManyBlocksServed(t *testing.T) {
	m, s := engine.New(engine.Options{}), newSim(t, 11)
	cids := s.blocks(70_000, 8)
	served := func(e any) (a bitswap.Serve) {
		for _, action := range m.Step(s.Now(), e) {
			a, _ = action.(bitswap.Serve)
		}
		return a
	}
	ask := func(p peer.ID, i int) bitswap.Serve {
		m.Step(s.Now(), engine.Peer{Bitswap: true, ID: p})
		m.Step(s.Now(), bitswap.Received{Peer: p, Entries: []bitswap.Entry{{Cid: cids[i]}}})
		return served(bitswap.Looked{Peer: p, Blocks: []machine.Sized{{Cid: cids[i], Size: 8}}})
	}
	first := ask("slow", 0)
	ask("slow", 1)
	for i := 2; i < len(cids); i++ {
		a := ask("fast", i)
		if len(a.Cids) != 1 || a.Cids[0] != cids[i] {
			t.Fatalf("block %d was asked for, and %v sent", i, a.Cids)
		}
		m.Step(s.Now(), bitswap.Served{Peer: "fast", Seq: a.Seq})
	}
	if a := served(bitswap.Served{Peer: "slow", Seq: first.Seq}); len(a.Cids) != 1 || a.Cids[0] != cids[1] {
		t.Errorf("the waiting peer was sent %v, want %s", a.Cids, cids[1])
	}
}
