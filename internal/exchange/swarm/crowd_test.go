package swarm_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// crowd is what a flash crowd has taken.
type crowd struct {
	worst, median float64 // times the bound
	dup           float64 // share
	copies        float64 // sent by the seed
	frames        float64 // for each leaf and peer
}

// flashCrowd has n peers fetch what one has; degree 0 connects all with all.
func flashCrowd(t testing.TB, seed uint64, n, leaves, size, degree int, up float64) crowd {
	s := newSim(t, seed, leaves, size)
	s.CheckEvery *= n // a check looks at every peer, and each slice is a step of many
	return s.flashCrowd(n, degree, up)
}

func (s *sim) flashCrowd(n, degree int, up float64) crowd {
	t, leaves, size := s.t, len(s.Leaves), s.Leaves[0].Size()
	origin := s.node(50*ms, up).fillUp()
	var all []*node
	for range n {
		all = append(all, s.node(50*ms, up))
	}
	if everyone := s.nodes; degree == 0 || degree >= n {
		for i, a := range everyone {
			for _, b := range everyone[:i] {
				s.connect(a, b)
			}
		}
	} else {
		for range degree / 2 {
			order := s.Rand.Perm(len(everyone))
			for i, k := range order {
				s.connect(everyone[k], everyone[order[(i+1)%len(order)]])
			}
		}
	}
	began := s.Now()
	for _, o := range all {
		e := fetch.DAG{Session: 1, Root: s.root}
		if o.reads {
			e.Order = fetch.Forward
		}
		s.After(time.Duration(s.Rand.IntN(10))*ms, func() { o.Step(e) })
	}
	left := func() bool {
		return !slices.ContainsFunc(all, func(o *node) bool { return o.done.IsZero() })
	}
	if !s.Run(time.Hour, left) {
		for _, o := range all {
			t.Logf("%s has %d of %d; %+v", o.ID, o.got, leaves, o.Swarm.Stats())
		}
		t.Fatalf("not all are done after %v", s.Now().Sub(began))
	}
	var c crowd
	var times []float64
	dups, frames := int64(0), 0
	for _, o := range all {
		times = append(times, o.done.Sub(began).Seconds())
		dups += o.Swarm.Stats().DupBytes
		frames += o.frames
	}
	slices.Sort(times)
	file := float64(leaves * size)
	bound := math.Max(file/up, float64(n)*file/(up*float64(n+1)))
	c.worst, c.median = times[n-1]/bound, times[n/2]/bound
	c.dup, c.copies = float64(dups)/float64(n)/file, float64(origin.Sent)/file
	c.frames = float64(frames) / float64(n*leaves)
	return c
}

// TestFlashCrowd: many want at the same time what one has, and take little more time than
// one would alone.
func TestFlashCrowd(t *testing.T) {
	for _, c := range []struct {
		n, leaves, size, degree int
		most                    float64 // times the bound
	}{
		{4, 32, 256 << 10, 0, 1.3}, {16, 32, 256 << 10, 8, 1.5}, {16, 32, 256 << 10, 0, 1.5}, {64, 32, 256 << 10, 8, 1.7},
		{64, 32, 256 << 10, 0, 1.7}, {16, 256, 256 << 10, 8, 1.2}, {16, 128, 64 << 10, 0, 1.3}, {16, 1024, 8 << 10, 0, 1.3},
	} {
		if c.n*c.leaves > 512 && !testbed.IsLong() {
			continue
		}
		got := flashCrowd(t, 1, c.n, c.leaves, c.size, c.degree, 10*mbit)
		t.Logf("%+v: %+v", c, got)
		if got.worst > c.most || got.dup > 0.02 || got.copies > 1.5 {
			t.Errorf("%d peers: %+v", c.n, got)
		}
	}
}

// TestLargeBlocks: a line that needs longer for a block than newcomers are usually given is not shared by
// ever more of them, and what comes slowly is not asked of others.
func TestLargeBlocks(t *testing.T) {
	testbed.Long(t)
	const seeds = 8 // at 1 Mbit/s one seed alone has from 6 to 20 % of duplicates
	for _, c := range []struct{ up, most, dup float64 }{{10, 2.2, 0.05}, {4, 2.2, 0.05}, {1, 2.3, 0.13}} {
		var worst, dup float64
		for seed := range uint64(seeds) {
			got := flashCrowd(t, seed+1, 16, 8, 1<<20, 0, c.up*mbit)
			worst, dup = worst+got.worst/seeds, dup+got.dup/seeds
		}
		if worst > c.most || dup > c.dup {
			t.Errorf("%v Mbit/s: 16 peers took %.2f times the bound for 8 blocks, %.0f %% came twice", c.up, worst, 100*dup)
		}
	}
}

// TestCrowdOverTCP: a long file keeps the uplinks full although each reply begins in slow start.
// Replies that hardly overlap take over 1.5 times the bound here, and under 1.2 without slow start.
func TestCrowdOverTCP(t *testing.T) {
	const seeds, most = 3, 1.27 // 3 % above the recorded figure, as in TestRatchet
	worst := 0.0
	for seed := range uint64(seeds) {
		s := newSim(t, seed+1, 50, 1<<20)
		s.CheckEvery, s.down, s.reads, s.tcp = 0, 100*mbit, true, true
		worst += s.flashCrowd(8, 0, 20*mbit).worst / seeds
	}
	if worst > most {
		t.Errorf("8 readers took %.3f times the bound, want at most %v", worst, most)
	}
}

// TestPartners: of more peers than one exchanges leaves with, not all choose the same.
func TestPartners(t *testing.T) {
	const peers, machines = 100, 8
	chosen := make(map[peer.ID]int)
	for seed := range uint64(machines) {
		m, now, few := engine.New(engine.Options{Seed: seed}), time.Unix(0, 0), 0
		for i := range peers {
			m.Step(now, engine.Peer{Swarm: true, ID: peer.ID(fmt.Sprint(i)), RTT: 50 * ms})
		}
		m.Step(now, fetch.DAG{Session: 1, Root: cidOf(0)})
		for _, a := range sends(m, now, swarm.Loaded{Key: skeleton.Key{Root: cidOf(0)}, Index: swarm.Index{Leaves: []cid.Cid{cidOf(1)}, Sizes: []int{-1}, Nodes: 1}}) {
			chosen[a.Peer]++
			few++
		}
		if few == 0 || few == peers {
			t.Fatalf("%d of %d peers were asked what they have", few, peers)
		}
	}
	if len(chosen) < peers {
		t.Errorf("%d of %d peers were asked by any of %d", len(chosen), peers, machines)
	}
}

// TestRiders: peers that hardly pass on what they get do not hold up those that do.
func TestRiders(t *testing.T) {
	testbed.Long(t)
	last := func(seed uint64, riders int) (worst time.Duration) {
		s := newSim(t, seed, 32, 256<<10)
		s.CheckEvery *= 16 // as in flashCrowd
		s.node(50*ms, 10*mbit).fillUp()
		var givers []*node
		for k := range 12 + riders {
			up := 10.0 * mbit
			if k >= 12 {
				up = 0.01 * mbit
			}
			o := s.node(50*ms, up)
			if k < 12 {
				givers = append(givers, o)
			}
		}
		for i, a := range s.nodes {
			for _, b := range s.nodes[:i] {
				s.connect(a, b)
			}
		}
		began := s.Now()
		for _, o := range s.nodes[1:] {
			o.Step(fetch.DAG{Session: 1, Root: s.root})
		}
		if !s.Run(time.Hour, func() bool { return !slices.ContainsFunc(givers, func(o *node) bool { return o.done.IsZero() }) }) {
			t.Fatal("not all are done who give")
		}
		for _, o := range givers {
			worst = max(worst, o.done.Sub(began))
		}
		return worst
	}
	const seeds = 16
	var alone, beside time.Duration
	for seed := range uint64(seeds) {
		alone, beside = alone+last(seed, 0), beside+last(seed, 4)
	}
	t.Logf("%v, and %v beside four that hardly give", alone/seeds, beside/seeds)
	if beside > alone*13/10 {
		t.Errorf("12 took %v, and %v beside four that hardly give", alone/seeds, beside/seeds)
	}
}

// TestSpreaders: who passes on all that it gets is not served later than who can pass on little, as
// what it gets comes to the other too.
func TestSpreaders(t *testing.T) {
	const seeds = 20
	var strong, weak time.Duration
	for seed := range uint64(seeds) {
		s := newSim(t, seed, 32, 256<<10)
		a, b, c := s.node(50*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit), s.node(50*ms, 2.5*mbit)
		s.connect(a, b)
		s.connect(a, c)
		s.connect(b, c)
		began := s.Now()
		for _, n := range []*node{b, c} {
			n.Step(fetch.DAG{Session: 1, Root: s.root})
		}
		if !s.Run(time.Minute, func() bool { return !b.done.IsZero() && !c.done.IsZero() }) {
			t.Fatal("not all are done")
		}
		strong, weak = strong+b.done.Sub(began), weak+c.done.Sub(began)
	}
	t.Logf("%v with 10 Mbit/s up, %v with 2.5", strong/seeds, weak/seeds)
	if strong > weak*6/5 {
		t.Errorf("%v with 10 Mbit/s up, %v with 2.5", strong/seeds, weak/seeds)
	}
}

// TestSparse: who is not connected to the seed gets all from who is.
func TestSparse(t *testing.T) {
	s := newSim(t, 1, 8, 256<<10)
	a, b, c := s.node(50*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit), s.node(50*ms, 10*mbit)
	s.connect(a, b)
	s.connect(b, c)
	b.Step(fetch.DAG{Session: 1, Root: s.root})
	c.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(time.Minute, func() bool { return !b.done.IsZero() && !c.done.IsZero() }) {
		t.Fatalf("got %d, %d", b.got, c.got)
	}
	if late := c.done.Sub(b.done); late > 500*ms {
		t.Errorf("the second had all %v after the first", late)
	}
}

// TestChurn: peers come and go, some for good, and all who stay have all in the end.
func TestChurn(t *testing.T) {
	for seed := range testbed.Size[uint64](6, 30) {
		s := newSim(t, seed, 40, 64<<10)
		origin := s.node(50*ms, 10*mbit).fillUp()
		nodes := []*node{origin}
		for range 10 {
			n := s.node(time.Duration(10+s.Rand.IntN(200))*ms, float64(1+s.Rand.IntN(50))*mbit)
			if s.Rand.IntN(10) == 0 {
				n.Manner = exchangetest.Boaster
			}
			nodes = append(nodes, n)
		}
		cut := func() {
			a, b := nodes[s.Rand.IntN(len(nodes))], nodes[s.Rand.IntN(len(nodes))]
			if a.Connected(b.Node) {
				s.disconnect(a, b)
			} else {
				s.connect(a, b)
			}
		}
		for i, n := range nodes {
			s.connect(origin, n)
			s.connect(n, nodes[s.Rand.IntN(len(nodes))])
			s.After(time.Duration(s.Rand.IntN(3000))*ms, func() { n.Step(fetch.DAG{Session: uint64(i), Root: s.root}) })
		}
		for range 60 {
			s.After(time.Duration(s.Rand.IntN(20_000))*ms, cut)
		}
		for _, n := range nodes[1:] { // in the end all reach the origin
			s.After(21*time.Second, func() { s.connect(origin, n) })
		}
		done := func() bool {
			for _, n := range nodes[1:] {
				if n.done.IsZero() {
					return false
				}
			}
			return true
		}
		if !s.Run(10*time.Minute, done) {
			for _, n := range nodes {
				t.Logf("%s: %d, manner %d, %+v", n, n.got, n.Manner, n.Swarm.Stats())
			}
			t.Fatalf("seed %d: not all are done", seed)
		}
	}
}

// distantReaders makes new nodes read in order, through downlinks of 10 Mbit/s, with round trips from 20 to 380 ms.
func (s *sim) distantReaders() *sim {
	s.down, s.reads = 10*mbit, true
	s.Latency = func(a, b *exchangetest.Node) time.Duration {
		steps := (a.Number%8 - b.Number%8 + 8) % 8
		return 10*ms + time.Duration(min(steps, 8-steps))*45*ms
	}
	return s
}

// TestReadersAwaitTheSeed: readers that are not connected to the seed ask for nothing by name while
// new leaves keep appearing.
func TestReadersAwaitTheSeed(t *testing.T) {
	s := newSim(t, 1, 32, 256<<10).distantReaders()
	s.CheckEvery = 0
	s.flashCrowd(16, 6, 10*mbit)
	for _, n := range s.nodes {
		if !n.askedByCID.IsZero() {
			t.Errorf("%s asked by name %v before it was done", n.ID, n.done.Sub(n.askedByCID))
		}
	}
}
