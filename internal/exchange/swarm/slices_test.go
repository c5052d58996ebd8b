package swarm_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// smallCrowd returns a seed of six large leaves and eight readers, not yet connected.
func smallCrowd(t *testing.T, seed uint64) *sim {
	return smallCrowdWithHash(t, seed, multihash.SHA2_256)
}

func smallCrowdWithHash(t *testing.T, seed, hash uint64) *sim {
	s := newSimWithHash(t, seed, 6, 1<<20, hash)
	s.CheckEvery = 64
	for range 9 {
		s.node(50*ms, 10*mbit)
	}
	s.nodes[0].fillUp()
	return s
}

// fetchAll connects all nodes, starts the eight readers, and returns the time until the first six of them are done.
func (s *sim) fetchAll() time.Duration {
	s.t.Helper()
	for i, a := range s.nodes {
		for _, b := range s.nodes[:i] {
			s.connect(a, b)
		}
	}
	for _, n := range s.nodes[1:9] {
		n.Step(fetch.DAG{Session: 1, Root: s.root})
	}
	done := func() bool { return !slices.ContainsFunc(s.nodes[1:7], func(n *node) bool { return n.done.IsZero() }) }
	if !s.Run(time.Hour, done) {
		s.t.Fatal("the crowd has not finished in an hour")
	}
	return s.Elapsed()
}

// intercept lets f see the node's actions first. It drops those for which f returns false.
func (n *node) intercept(f func(action any) bool) {
	next := n.Do
	n.Do = func(action any) {
		if f(action) {
			next(action)
		}
	}
}

// addLiars adds two near peers that claim the whole DAG. change alters their slices, or drops them by returning false.
func (s *sim) addLiars(change func(n *node, a *swarm.ServeSlice) bool) {
	for range 2 {
		liar := s.node(10*ms, 10*mbit).fillUp()
		liar.Manner = exchangetest.Corrupt
		liar.intercept(func(action any) bool {
			a, ok := action.(swarm.ServeSlice)
			if ok && change(liar, &a) {
				liar.Carry(a)
			}
			return !ok
		})
	}
}

// The network fails a test in which a node joins wrong bytes.
func TestDisturbedCrowds(t *testing.T) {
	seeds := testbed.Size[uint64](1, 3)
	var calm time.Duration
	for seed := range seeds {
		calm += smallCrowd(t, seed).fetchAll()
	}

	for name, disturb := range map[string]func(*sim){
		"forged slices": func(s *sim) { s.addLiars(func(*node, *swarm.ServeSlice) bool { return true }) },
		"forged sizes": func(s *sim) {
			s.addLiars(func(_ *node, a *swarm.ServeSlice) bool { a.Slice.Size = a.End; return true })
		},
		"forged slices beyond a gap": func(s *sim) {
			s.addLiars(func(_ *node, a *swarm.ServeSlice) bool { a.Slice.Offset, a.End = 0, frame.SliceUnit; return true })
		},
		"boasters": func(s *sim) { s.addLiars(func(*node, *swarm.ServeSlice) bool { return false }) },
		"refusers": func(s *sim) {
			s.addLiars(func(n *node, a *swarm.ServeSlice) bool {
				s.After(0, func() { n.Step(swarm.Served{Peer: a.Peer, Seq: a.Seq, Failed: true}) })
				return false
			})
		},
		"a trickling seed": func(s *sim) { s.node(10*ms, 0.2*mbit).fillUp() },
		"a reader turns forger": func(s *sim) {
			s.After(2*time.Second, func() { s.nodes[8].Manner = exchangetest.Corrupt })
		},
		"readers cancel": func(s *sim) {
			s.After(400*ms, func() { s.nodes[7].Step(fetch.Close{Session: 1}) })
			s.After(3*time.Second, func() { s.nodes[8].Step(fetch.Close{Session: 1}) })
		},
		"connections drop": func(s *sim) {
			for _, n := range s.nodes[:8] {
				s.After(2*time.Second, func() { s.disconnect(n, s.nodes[8]) })
				s.After(3*time.Second, func() { s.connect(n, s.nodes[8]) })
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var disturbed time.Duration
			for seed := range seeds {
				s := smallCrowd(t, seed)
				disturb(s)
				s.forbidWrongBans()
				disturbed += s.fetchAll()
			}
			ratio := disturbed.Seconds() / calm.Seconds()
			t.Logf("%.2f times the undisturbed time", ratio)
			if ratio > 1.3 {
				t.Error("want at most 1.3")
			}
		})
	}
}

func (s *sim) forbidWrongBans() {
	for _, n := range s.nodes {
		n.intercept(func(action any) bool {
			ban, _ := action.(machine.Ban)
			if slices.ContainsFunc(s.nodes, func(o *node) bool { return o.ID == ban.Peer && o.Manner == exchangetest.Honest }) {
				s.t.Errorf("%s has banned the honest %s", n, string(ban.Peer))
			}
			return true
		})
	}
}

func TestForgerIsBannedAtItsFirstSlice(t *testing.T) {
	s := smallCrowd(t, 1)
	victims := make(map[peer.ID]bool)
	s.After(time.Second, func() {
		forger := slices.MaxFunc(s.nodes[1:], func(a, b *node) int { return a.Sent - b.Sent })
		forger.Manner = exchangetest.Corrupt
		forger.intercept(func(action any) bool {
			if a, ok := action.(swarm.ServeSlice); ok {
				victims[a.Peer] = true
			}
			return true
		})
	})
	s.fetchAll()

	if len(victims) == 0 {
		t.Fatal("the forger has sent no slice")
	}
	for _, n := range s.nodes {
		if banned := slices.Contains(n.faults, fault.ExchangeLeaf); banned != victims[n.ID] {
			t.Errorf("%s has banned a peer: %t, want %t", n, banned, victims[n.ID])
		}
	}
}

// Slices may take many seconds on these lines, and must still be no slower than whole leaves.
func TestCrowdsOnBadLines(t *testing.T) {
	for name, set := range map[string]func(*node){
		"64 kbit/s down":     func(n *node) { n.Down, n.PieceSize = 0.064*mbit, 1400 },
		"256 kbit/s up":      func(n *node) { n.Up, n.PieceSize = 0.256*mbit, 1400 },
		"round trips of 3 s": func(n *node) { n.RTT = 3 * time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			run := func(hash uint64) time.Duration {
				s := smallCrowdWithHash(t, 1, hash)
				for _, n := range s.nodes {
					set(n)
				}
				return s.fetchAll()
			}
			whole, sliced := run(multihash.BLAKE3), run(multihash.SHA2_256)
			t.Logf("%.2f times the time with whole leaves", sliced.Seconds()/whole.Seconds())
			if sliced > whole {
				t.Errorf("the crowd took %v with slices, and %v with whole leaves", sliced, whole)
			}
		})
	}
}

func TestStrangerLearnsNothingOfATail(t *testing.T) {
	s := smallCrowd(t, 1)
	stranger, private := s.nodes[8], s.Leaves[2].Cid()
	shown := 0
	for _, n := range s.nodes[:8] {
		n.MayServe = func(p peer.ID, c cid.Cid) bool { return p != stranger.ID || c != private }
		n.Start()
		n.intercept(func(action any) bool {
			if a, ok := action.(swarm.ServeSlice); ok && a.Peer == stranger.ID && a.Cid == private {
				t.Fatalf("%s serves a private slice", n)
			}
			a, _ := action.(swarm.Send)
			for _, f := range a.Frames {
				have, ok := f.(frame.HaveTail)
				if !ok || a.Peer != stranger.ID {
					continue
				}
				if have.Number == 2 {
					t.Fatalf("%s announces a private tail", n)
				}
				shown++
				guess := frame.Pull{Channel: have.Channel, Number: 2}
				s.After(0, func() { n.Step(swarm.Frames{Peer: stranger.ID, Frames: []frame.Frame{guess}}) })
			}
			return true
		})
	}
	s.fetchAll()
	if shown == 0 {
		t.Error("the stranger has heard of no public tail either")
	}
}

// The first reader is refused by the others, which have not begun yet. It must not stay alone for that.
func TestEarlyReaderJoinsTheCrowd(t *testing.T) {
	together := smallCrowd(t, 1).fetchAll()

	s := smallCrowd(t, 1)
	for _, n := range s.nodes {
		if n != s.nodes[1] {
			s.connect(n, s.nodes[1])
		}
	}
	s.nodes[1].Step(fetch.DAG{Session: 1, Root: s.root})
	s.Run(200*ms, nil)
	if took := s.fetchAll(); took > together*6/5 {
		t.Errorf("the crowd took %v, and %v without an early reader", took, together)
	}
}

func TestLoneReaderGetsWholeLeaves(t *testing.T) {
	s := newSim(t, 1, 8, 1<<20)
	seed, reader := s.node(50*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit)
	seed.intercept(func(action any) bool {
		_, isSlice := action.(swarm.ServeSlice)
		return !isSlice
	})
	s.connect(seed, reader)
	reader.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(10*time.Second, func() bool { return !reader.done.IsZero() }) {
		t.Errorf("%d of 8 leaves have come whole", reader.got)
	}
}

// A reader that gets a first copy falls silent, with its connections open.
func TestSilentReaderHoldsUpNoCrowd(t *testing.T) {
	for seed := range uint64(3) {
		calm := smallCrowd(t, seed).fetchAll()

		s := smallCrowd(t, seed)
		var silent peer.ID
		s.nodes[0].intercept(func(action any) bool {
			if a, ok := action.(swarm.ServeSlice); ok && silent == "" && s.Elapsed() > 2*time.Second {
				silent = a.Peer
			}
			return true
		})
		for _, n := range s.nodes[1:] {
			n.intercept(func(any) bool {
				if n.ID == silent {
					n.done = s.Now() // so that it is not awaited
				}
				return n.ID != silent
			})
		}
		if took := s.fetchAll(); took > calm+5*time.Second {
			t.Errorf("seed %d: the crowd took %v, and %v undisturbed", seed, took, calm)
		}
	}
}

func TestOnlyAnotherAudienceEndsSlicing(t *testing.T) {
	anyPeer := func(peer.ID) bool { return true }
	for audience, keeps := range map[string]bool{"ticket": true, "other ticket": false, "": false} {
		s := smallCrowd(t, 1)
		reader := s.nodes[1]
		reader.Step(fetch.Restrict{Session: 1, May: anyPeer, Audience: "ticket"})
		reader.Step(fetch.DAG{Session: 1, Root: s.root})
		pulls := 0
		s.After(2*time.Second, func() {
			reader.Step(fetch.Restrict{Session: 2, May: anyPeer, Audience: audience})
			reader.Step(fetch.DAG{Session: 2, Root: s.root})
			reader.Step(fetch.Close{Session: 2})
			reader.intercept(func(action any) bool {
				if _, ok := action.(fetch.Join); ok {
					pulls++
				}
				return true
			})
		})
		s.fetchAll()
		if (pulls > 0) != keeps {
			t.Errorf("after a fetch for %q, %d leaves were joined from slices", audience, pulls)
		}
	}
}
