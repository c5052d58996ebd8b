package bitswap_test

import (
	"crypto/sha256"
	"fmt"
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
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const (
	ms   = time.Millisecond
	mbps = 1e6 / 8 // bytes/s
)

// took is how long the node needed, and fails the test if it did not get all.
func (s *sim) took(n *node, began time.Time) time.Duration {
	s.t.Helper()
	if len(n.got) != n.need {
		s.t.Fatalf("%s got %d of %d blocks; failed: %v; faults %v", n.ID, len(n.got), n.need, n.failed, n.faults)
	}
	return n.doneAt.Sub(began)
}

func TestOneSeed(t *testing.T) {
	for _, c := range []struct{ n, size int }{{64, 256 << 10}, {16, 1 << 20}, {3000, 4 << 10}} {
		s := newSim(t, 1)
		if c.n >= 1000 {
			s.CheckEvery = 0
		}
		seed, get := s.node(50*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
		cids := s.blocks(c.n, c.size, seed)
		s.connect(seed, get)
		began := s.Now()
		get.want(1, cids...)
		s.Run(time.Minute, get.done)
		limit := 50*ms + time.Duration(float64(c.n*c.size)/(100*mbps)*float64(time.Second))
		if took := s.took(get, began); took > limit*5/4 {
			t.Errorf("%d blocks of %d bytes took %v, limit %v", c.n, c.size, took, limit)
		}
		if d := get.Bitswap.Stats().DupBlocks; d > 0 {
			t.Errorf("%d duplicates from one seed", d)
		}
	}
}

func TestFourSeedsShareTheWork(t *testing.T) {
	s := newSim(t, 2)
	get := s.node(50*ms, 100*mbps, false)
	var seeds []*node
	for range 4 {
		seeds = append(seeds, s.node(50*ms, 25*mbps, false))
	}
	root, cids := s.blocks(1, 2000, seeds...), s.blocks(128, 256<<10, seeds...)
	for _, n := range seeds {
		s.connect(n, get)
	}
	began := s.Now()
	get.want(1, root...)
	s.Run(time.Minute, get.done)
	get.want(1, cids...)
	s.Run(time.Minute, get.done)
	limit := 100*ms + time.Duration(float64(128*256<<10)/(100*mbps)*float64(time.Second))
	took := s.took(get, began)
	st := get.Bitswap.Stats()
	t.Logf("%v, limit %v: %.2f×; dups %d", took, limit, float64(took)/float64(limit), st.DupBlocks)
	if took > limit*13/10 || st.DupBlocks > 1 {
		t.Errorf("%v, limit %v; %d duplicates", took, limit, st.DupBlocks)
	}
}

// TestSlowHolders: those who send without pause, but slowly, do not keep what a fast
// one could deliver, nor are they all that is asked.
func TestSlowHolders(t *testing.T) {
	for _, n := range []int{4, 12} {
		s := newSim(t, uint64(n))
		get, fast := s.node(50*ms, 50*mbps, false), s.node(90*ms, 50*mbps, false)
		holders := []*node{fast}
		for range n {
			holders = append(holders, s.node(20*ms, mbps/4, false))
		}
		root, leaves := s.blocks(1, 200, holders...), s.blocks(32, 256<<10, holders...)
		for _, n := range slices.Backward(holders) {
			n.PieceSize = int(n.Up / 50) // so that progress shows every 20 ms
			s.connect(n, get)
		}
		began := s.Now()
		get.want(1, root...)
		s.Run(time.Minute, get.done)
		get.want(1, leaves...)
		s.Run(2*time.Minute, get.done)
		took := s.took(get, began)
		t.Logf("%d slow: %v, dups %d", n, took, get.Bitswap.Stats().DupBlocks)
		if took > 5*time.Second { // the fast one alone takes 1.4 s
			t.Errorf("%d slow ones: took %v", n, took)
		}
	}
}

// The liars are nearer than the only holder of the first block. In turn, each would take a fifth of a second.
func TestLiarsAreNotTriedInTurn(t *testing.T) {
	for liars, limit := range map[int]time.Duration{2: 300 * ms, 7: time.Second} {
		s := newSim(t, 1)
		get, seed := s.node(50*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
		root := s.blocks(1, 4000, seed)
		for range liars {
			liar := s.node(40*ms, 100*mbps, false)
			liar.Manner = exchangetest.Boaster
			s.connect(liar, get)
		}
		s.connect(seed, get)

		began := s.Now()
		get.want(1, root...)
		s.Run(time.Minute, get.done)
		if took := s.took(get, began); took > limit {
			t.Errorf("beside %d liars: took %v, want at most %v", liars, took, limit)
		}
	}
}

// TestLiars: peers that break their word cost time, never the fetch.
func TestLiars(t *testing.T) {
	for name, l := range map[string]exchangetest.Manner{"have then silent": exchangetest.Boaster, "corrupt": exchangetest.Corrupt, "mute": exchangetest.Mute, "have then don't": exchangetest.Denier} {
		for _, n := range []int{1, 4, 8} {
			t.Run(fmt.Sprintf("%d %s", n, name), func(t *testing.T) {
				s := newSim(t, uint64(n))
				get, seed := s.node(50*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
				cids := s.blocks(64, 256<<10, seed)
				for range n {
					x := s.node(40*ms, 100*mbps, false)
					x.Manner = l
					s.connect(x, get)
				}
				s.connect(seed, get)
				began := s.Now()
				get.want(1, cids...)
				s.Run(time.Minute, get.done)
				took := s.took(get, began)
				st := get.Bitswap.Stats()
				t.Logf("%v (clean 1.4s), dups %d, faults %v", took, st.DupBlocks, get.faults)
				if took > 5*time.Second {
					t.Errorf("took %v", took)
				}
			})
		}
	}
}

// TestHurry: of many wants some wait until others are given up. One that is asked for
// again does not.
func TestHurry(t *testing.T) {
	s := newSim(t, 10)
	get := s.node(50*ms, 100*mbps, true)
	s.connect(get, s.node(50*ms, 100*mbps, false))
	cids := s.blocks(800, 1000)
	last := cids[len(cids)-1]
	get.want(1, cids...)
	began := s.Now()
	s.After(time.Second, func() { get.Step(fetch.Want{Session: 1, Cids: []cid.Cid{last}}) })
	s.Run(10*time.Minute, func() bool { _, failed := get.failed[last]; return failed })
	if took := s.Now().Sub(began); took > 10*time.Second {
		t.Errorf("it was given up after %v, %d before it", took, len(get.failed))
	}
}

// TestOldestFirst: of what a peer says bit by bit that it has it not, that is given up first
// which was wanted first, in whatever order the peer says so.
func TestOldestFirst(t *testing.T) {
	s := newSim(t, 11)
	lacks, part := s.blocks(400, 1000), s.node(0, mbps, false)
	has := s.blocks(60, 1000, part)
	m, now := engine.New(engine.Options{Search: true}), time.Unix(1e9, 0)
	var gone []cid.Cid
	type find struct {
		cid cid.Cid
		end time.Time
	}
	var finds []find
	step := func(e any) {
		for _, a := range slices.Clone(m.Step(now, e)) {
			switch a := a.(type) {
			case fetch.Fail:
				gone = append(gone, a.Cid)
			case fetch.Find:
				finds = append(finds, find{a.Cid, now.Add(10 * time.Second)})
			case bitswap.Send:
				m.Step(now, bitswap.Sent{Peer: a.Peer})
			}
		}
	}
	step(engine.Peer{Bitswap: true, ID: part.ID})
	step(fetch.Want{Session: 1, Cids: has})
	for _, c := range has {
		now = now.Add(ms)
		step(bitswap.Received{Peer: part.ID, Blocks: []block.Block{part.Store[c]}})
	}
	step(fetch.Want{Session: 1, Cids: lacks})
	for half := range slices.Chunk(lacks, 200) {
		now = now.Add(50 * ms)
		no := slices.Clone(half)
		slices.Reverse(no)
		step(bitswap.Received{Peer: part.ID, DontHaves: no})
	}
	for end := now.Add(10 * time.Minute); len(gone) < len(lacks) && now.Before(end); {
		now = now.Add(100 * ms)
		step(engine.Wake{})
		for len(finds) > 0 && !now.Before(finds[0].end) {
			c := finds[0].cid
			finds = finds[1:]
			step(fetch.Found{Cid: c})
		}
	}
	if at := slices.Index(gone, lacks[0]); len(gone) != len(lacks) || at < 0 || at > 64 {
		t.Errorf("%d are given up, the oldest as number %d", len(gone), at)
	}
}

// TestRandom runs swarms with churn and liars under all invariants.
func TestRandom(t *testing.T) {
	for seed := range testbed.Size[uint64](8, 60) {
		a, b := randomRun(t, seed), randomRun(t, seed)
		if a != b {
			t.Fatalf("seed %d: two runs differ", seed)
		}
	}
}

// randomRun returns a digest of all that happened.
func randomRun(t *testing.T, seed uint64) string {
	s := newSim(t, seed)
	s.Trace = sha256.New()
	var all, getters []*node
	for i := range 4 + s.Rand.IntN(8) {
		n := s.node(time.Duration(1+s.Rand.IntN(200))*ms, float64(1+s.Rand.IntN(100))*mbps, s.Rand.IntN(2) == 0)
		all = append(all, n)
		if i > 1 {
			n.Manner = []exchangetest.Manner{exchangetest.Honest, exchangetest.Honest, exchangetest.Honest, exchangetest.Boaster, exchangetest.Corrupt, exchangetest.Mute, exchangetest.Denier}[s.Rand.IntN(7)]
		}
	}
	root := all[0]
	cids := s.blocks(1+s.Rand.IntN(60), 1<<s.Rand.IntN(18), root)
	for _, c := range cids {
		s.Providers[c] = []*exchangetest.Node{root.Node}
	}
	for i, n := range all {
		for _, o := range all[:i] {
			if s.Rand.IntN(3) > 0 || o == root {
				s.connect(n, o)
			}
		}
		if i > 0 && n.Manner == exchangetest.Honest {
			getters = append(getters, n)
			s.After(time.Duration(s.Rand.IntN(2000))*ms, func() {
				n.want(1, cids...)
				if s.Rand.IntN(2) == 0 {
					n.Step(fetch.Want{Session: 2, Cids: cids[:1]})
					n.Step(fetch.Close{Session: 2})
				}
			})
		}
	}
	for range s.Rand.IntN(10) { // churn that never takes the seed away for good
		s.After(time.Duration(s.Rand.IntN(4000))*ms, func() {
			a, b := all[s.Rand.IntN(len(all))], all[s.Rand.IntN(len(all))]
			if a.Connected(b.Node) {
				s.disconnect(a, b)
				s.After(500*ms, func() { s.connect(a, b) })
			}
		})
	}
	s.Run(3*time.Minute, func() bool { return s.Elapsed() > 5*time.Second && doneAll(getters) })
	for _, n := range getters {
		if len(n.got) != n.need && !n.Bans(root.Node) {
			t.Errorf("seed %d: %s got %d of %d blocks by %v; failed %v; %+v", seed, n.ID, len(n.got), n.need, s.Elapsed(), len(n.failed), n.Bitswap.Table())
		}
	}
	return fmt.Sprintf("%x", s.Trace.Sum(nil))
}

func doneAll(nodes []*node) bool {
	for _, n := range nodes {
		if n.need == 0 || !n.done() {
			return false
		}
	}
	return true
}

// BenchmarkStep is the cost of a want from question to delivery, with a
// thousand peers connected.
func BenchmarkStep(b *testing.B) {
	s := newSim(b, 9)
	s.CheckEvery = 0
	n := s.node(0, 1e12, false)
	for i := range 1000 {
		n.Engine.Step(s.Now(), engine.Peer{Bitswap: true, ID: peer.ID(fmt.Sprint(i))})
	}
	cids := s.blocks(10000, 100, n)
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if i%len(cids) == 0 {
			n.Engine.Step(s.Now(), fetch.Close{Session: uint64(i / len(cids))})
		}
		c := cids[i%len(cids)]
		n.Engine.Step(s.Now(), fetch.Want{Session: uint64(i/len(cids)) + 1, Cids: []cid.Cid{c}})
		n.Engine.Step(s.Now(), bitswap.Received{Peer: "7", Blocks: []block.Block{n.Store[c]}})
		i++
	}
}

// TestSlowSeedIsNotBanned: what a slow peer sends long after it was fetched from
// another was asked for all the same.
func TestSlowSeedIsNotBanned(t *testing.T) {
	s := newSim(t, 7)
	s.CheckEvery = testbed.Size(16, 1)
	seed := s.node(50*ms, mbps, false)
	cids := s.blocks(32, 256<<10, seed)
	crowd := []*node{seed}
	for range 8 {
		n := s.node(50*ms, 10*mbps, false)
		for _, o := range crowd {
			s.connect(n, o)
		}
		crowd = append(crowd, n)
	}
	for _, n := range crowd[1:] {
		n.want(1, cids...)
	}
	for _, n := range crowd[1:] {
		s.Run(10*time.Minute, n.done)
		s.took(n, s.Now())
		if n.faults[fault.ExchangeJunk] > 0 {
			t.Errorf("honest peers are charged with %v", n.faults)
		}
	}
}

// TestCancelWhatWasAskedTwice: a question that still waits to be sent needs no cancel,
// but the one before it does.
func TestCancelWhatWasAskedTwice(t *testing.T) {
	m, now := engine.New(engine.Options{}), time.Unix(1e9, 0)
	b, err := block.New([]byte("a block"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	wants := []cid.Cid{b.Cid()}
	m.Step(now, engine.Peer{Bitswap: true, ID: "ann"})
	m.Step(now, fetch.Want{Session: 1, Cids: wants})
	for end := now.Add(3 * time.Second); now.Before(end); { // stalled, and asked again
		now = m.Next()
		m.Step(now, engine.Wake{})
	}
	m.Step(now, fetch.Drop{Session: 1, Cids: wants})
	cancelled := false
	for _, a := range m.Step(now, bitswap.Sent{Peer: "ann"}) {
		if s, ok := a.(bitswap.Send); ok {
			cancelled = len(s.Entries) == 1 && s.Entries[0].Cancel && s.Entries[0].Cid == b.Cid()
		}
	}
	if !cancelled {
		t.Error("the first question was not cancelled")
	}
}

// TestUnsentIsMadeUpFor: when a message may be lost, the peer is told all that is
// wanted of it, be it nothing: or it would keep what a lost cancel was about.
func TestUnsentIsMadeUpFor(t *testing.T) {
	for _, sent := range []bitswap.Sent{{Peer: "ann", Failed: true}, {Peer: "ann", Broken: true}} {
		for _, dropped := range []int{1, 3} {
			t.Run(fmt.Sprintf("failed %v, %d of 3 dropped", sent.Failed, dropped), func(t *testing.T) {
				last := lastSend(t, sent, dropped)
				if !last.Full || (dropped == 3) != (len(last.Entries) == 0) {
					t.Fatalf("the last message is %+v", last)
				}
				for _, e := range last.Entries {
					if e.Cancel {
						t.Errorf("it has %+v", e)
					}
				}
			})
		}
	}
}

// lastSend is the last message to a peer that was asked for three blocks, of which
// some were dropped, and what that message came to.
func lastSend(t *testing.T, sent bitswap.Sent, dropped int) (last bitswap.Send) {
	m, now := engine.New(engine.Options{}), time.Unix(1e9, 0)
	cids := newSim(t, 1).blocks(3, 100)
	m.Step(now, engine.Peer{Bitswap: true, ID: "ann"})
	m.Step(now, fetch.Want{Session: 1, Cids: cids})
	m.Step(now, bitswap.Sent{Peer: "ann"})
	now = now.Add(100 * ms)
	m.Step(now, fetch.Drop{Session: 1, Cids: cids[:dropped]}) // the message that says so is under way
	look := func(actions []any) {
		for _, a := range actions {
			if s, ok := a.(bitswap.Send); ok {
				last = s
			}
		}
	}
	look(m.Step(now, sent))
	for end := now.Add(5 * time.Second); !m.Next().IsZero() && m.Next().Before(end); {
		now = m.Next()
		look(m.Step(now, engine.Wake{}))
	}
	return last
}
