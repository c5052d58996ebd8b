package swap_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange/internal/upload"
	"github.com/p2pnode/p2pnode/exchange/swap"
)

// TestKeptWants: who asks before we have the block is told when we do.
func TestKeptWants(t *testing.T) {
	s := newSim(t, 6)
	a, b := s.node(50*ms, 100*mbps, true), s.node(50*ms, 100*mbps, false)
	s.connect(a, b)
	later := s.node(50*ms, 100*mbps, false) // only holds the blocks until then
	cids := s.blocks(20, 5000, later)
	a.want(1, cids...)
	s.after(time.Second, func() {
		var held swap.Held
		for _, c := range cids {
			b.has[c] = later.has[c]
			held.Blocks = append(held.Blocks, swap.Sized{Cid: c, Size: 5000})
		}
		b.step(held)
	})
	s.run(time.Minute, a.done)
	s.took(a, s.now)
}

// TestBounded: a peer that asks for everything costs a bounded amount.
func TestBounded(t *testing.T) {
	s := newSim(t, 7)
	n, flood := s.node(50*ms, 100*mbps, false), s.node(50*ms, 1e12, false)
	s.connect(n, flood)
	cids := s.blocks(5000, 8)
	for _, dont := range []bool{false, true} {
		var e swap.Received
		for _, c := range cids {
			e.Entries = append(e.Entries, swap.Entry{Cid: c, SendDontHave: dont})
		}
		e.Peer = flood.id
		n.step(e)
		s.run(time.Second, func() bool { return false })
		if w := n.m.Table()[0].Wants; w > 1024 {
			t.Errorf("%d wants are kept", w)
		}
	}
	s.disconnect(n, flood)
	if len(n.m.Table()) != 0 {
		t.Error("the peer is not forgotten")
	}
}

// TestStuckReaders: peers that ask and do not read do not use up what may be
// sent to others.
func TestStuckReaders(t *testing.T) {
	m := swap.New(swap.Options{Uploads: upload.New(upload.Options{WritingSizeMax: 8 << 20})})
	s := newSim(t, 8)
	big := s.blocks(1, 8)[0]
	now := s.now
	ask := func(p peer.ID) (served bool) {
		m.Step(now, swap.PeerUp{Peer: p})
		m.Step(now, swap.Received{Peer: p, Entries: []swap.Entry{{Cid: big}}})
		for _, a := range m.Step(now, swap.Looked{Peer: p, Blocks: []swap.Sized{{Cid: big, Size: 1 << 20}}}) {
			_, serve := a.(swap.Serve)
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
		for _, a := range m.Step(now, swap.Wake{}) {
			if a, ok := a.(swap.Serve); ok && a.Peer == "honest1" {
				return
			}
		}
	}
	t.Error("an honest peer is never served")
}

// TestCrowd: a seed whose uplink is no better than that of those who ask serves few at a
// time, and each another block, so that they can serve each other.
func TestCrowd(t *testing.T) {
	s := newSim(t, 3)
	s.check = false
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
	began := s.now
	for _, n := range crowd[1:] {
		n.want(1, cids...)
	}
	dups := int64(0)
	for _, n := range crowd[1:] {
		s.run(10*time.Minute, n.done)
		s.took(n, began)
		dups += n.m.Stats().DupBytes
	}
	all := float64(len(cids) * size)
	bound := time.Duration(all / (10 * mbps) * float64(time.Second))
	copies := float64(seed.m.Stats().BytesOut) / all
	share := float64(dups) / all / peers
	// All at once, it is 19 times the bound, 19 copies, and 92 %.
	if s.now.Sub(began) > 3*bound || copies > 3 || share > 0.5 {
		t.Errorf("took %v, the bound being %v; %.1f copies from the seed, %.1f %% twice", s.now.Sub(began), bound, copies, 100*share)
	}
}

// TestUploads: upload.New(upload.Options{Pace: what}) a limit allows is sent to peers in turn; one that is near is not in that turn.
func TestPace(t *testing.T) {
	s := newSim(t, 9)
	seed, nigh := s.node(20*ms, 100*mbps, false), s.node(20*ms, 100*mbps, false)
	const n, size = 32, 64 << 10
	cids := s.blocks(n, size, seed)
	seed.pace.Set(mbps)
	s.connect(seed, nigh)
	seed.step(swap.PeerUp{Peer: nigh.id, Near: true})
	far := []*node{s.node(20*ms, 100*mbps, false), s.node(20*ms, 100*mbps, false)}
	s.connect(seed, far[0])
	s.connect(seed, far[1])
	began := s.now
	nigh.want(1, cids...)
	far[0].want(1, cids[:n/2]...)
	far[1].want(1, cids[n/2:]...)
	s.run(time.Minute, func() bool { return doneAll([]*node{nigh, far[0], far[1]}) })
	bound := time.Duration(n * size / mbps * float64(time.Second))
	if took := s.took(nigh, began); took > bound/10 {
		t.Errorf("the peer that is near had all after %v, at the limit it takes %v", took, bound)
	}
	for _, f := range far {
		if took := s.took(f, began); took > bound*11/10 || took < bound*8/10 {
			t.Errorf("%s had all after %v, the limit allows %v", f.id, took, bound)
		}
	}
}

// TestAppetite: of many peers no more is asked for than a limit lets pass soon, or two blocks,
// but of those that are near.
func TestAppetite(t *testing.T) {
	for _, near := range []bool{false, true} {
		s := newSim(t, 10)
		get := s.node(20*ms, 100*mbps, false)
		get.eager.Set(mbps)
		var seeds []*node
		for range 8 {
			seeds = append(seeds, s.node(20*ms, 10*mbps, false))
		}
		root, cids := s.blocks(1, 100, seeds...), s.blocks(64, 256<<10, seeds...)
		for _, seed := range seeds {
			s.connect(seed, get)
			get.step(swap.PeerUp{Peer: seed.id, Near: near})
		}
		get.want(1, root...)
		s.run(time.Minute, get.done)
		get.want(1, cids...)
		most := 0
		s.run(time.Minute, func() bool {
			asked := 0
			for _, p := range get.m.Table() {
				asked += p.Asked
			}
			most = max(most, asked)
			return get.done()
		})
		s.took(get, s.now)
		if bounded := most <= 2*256<<10; bounded == near {
			t.Errorf("near %v: %d bytes were asked for at a time", near, most)
		}
	}
}

// TestManyBlocksServed: a want stays what it was while more blocks pass than are remembered.
func TestManyBlocksServed(t *testing.T) {
	m, s := swap.New(swap.Options{}), newSim(t, 11)
	cids := s.blocks(70_000, 8)
	served := func(e swap.Event) (a swap.Serve) {
		for _, action := range m.Step(s.now, e) {
			a, _ = action.(swap.Serve)
		}
		return a
	}
	ask := func(p peer.ID, i int) swap.Serve {
		m.Step(s.now, swap.PeerUp{Peer: p})
		m.Step(s.now, swap.Received{Peer: p, Entries: []swap.Entry{{Cid: cids[i]}}})
		return served(swap.Looked{Peer: p, Blocks: []swap.Sized{{Cid: cids[i], Size: 8}}})
	}
	first := ask("slow", 0)
	ask("slow", 1)
	for i := 2; i < len(cids); i++ {
		a := ask("fast", i)
		if len(a.Cids) != 1 || a.Cids[0] != cids[i] {
			t.Fatalf("block %d was asked for, and %v sent", i, a.Cids)
		}
		m.Step(s.now, swap.Served{Peer: "fast", Seq: a.Seq})
	}
	if a := served(swap.Served{Peer: "slow", Seq: first.Seq}); len(a.Cids) != 1 || a.Cids[0] != cids[1] {
		t.Errorf("the waiting peer was sent %v, want %s", a.Cids, cids[1])
	}
}
