package bitswap_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func TestMissingFails(t *testing.T) {
	for name, c := range map[string]struct {
		peers, providers, offline int
		search                    bool
		phase                     fetch.Phase
	}{
		"nobody at all":        {phase: fetch.PhaseNoPeers},
		"peers without it":     {peers: 3, phase: fetch.PhaseNoProviders},
		"search finds nobody":  {peers: 3, search: true, phase: fetch.PhaseNoProviders},
		"undialable":           {providers: 2, offline: 2, search: true, phase: fetch.PhaseUndialable},
		"providers without it": {providers: 2, search: true, phase: fetch.PhaseRefused},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, 3)
			get := s.node(50*ms, 100*mbps, c.search)
			cids := s.blocks(1, 1000)
			for range c.peers {
				s.connect(get, s.node(50*ms, 100*mbps, false))
			}
			for i := range c.providers {
				p := s.node(50*ms, 100*mbps, false)
				p.Hidden = i < c.offline
				s.Providers[cids[0]] = append(s.Providers[cids[0]], p.Node)
			}
			began := s.Now()
			get.want(1, cids...)
			s.Run(time.Minute, get.done)
			if r, ok := get.failed[cids[0]]; !ok || r.Phase != c.phase || r.Providers != c.providers || r.Undialable != c.offline {
				t.Errorf("failed with %+v", get.failed)
			}
			if d := s.Now().Sub(began); d > 10*time.Second {
				t.Errorf("took %v to fail", d)
			}
		})
	}
}

// TestLiarGivesNoHope: who says that he has everything, and has nothing, does not keep
// wants from being given up by answering now and then.
func TestLiarGivesNoHope(t *testing.T) {
	s := newSim(t, 9)
	s.CheckEvery = testbed.Size(64, 1)
	get, liar := s.node(50*ms, 100*mbps, true), s.node(40*ms, 100*mbps, false)
	liar.Manner = exchangetest.Fickle
	cids := s.blocks(800, 1000)
	for range 3 {
		s.connect(get, s.node(50*ms, 100*mbps, false))
	}
	s.connect(get, liar)
	began := s.Now()
	get.want(1, cids...)
	s.Run(30*time.Minute, get.done)
	took := s.Now().Sub(began)
	t.Logf("%v, faults %v", took, get.faults)
	if len(get.failed) != len(cids) || took > 5*time.Minute {
		t.Errorf("%d of %d that nobody has were given up after %v", len(get.failed), len(cids), took)
	}
}

// TestSaysAndLacks: who says again and again that he has a block, and that he has it not when he is
// asked for it, does not keep it from being given up.
func TestSaysAndLacks(t *testing.T) {
	m, began := engine.New(engine.Options{}), time.Unix(1e9, 0)
	now, asked := began, 0
	c := newSim(t, 1).blocks(1, 100)[0]
	var say bitswap.Received
	var failed time.Time
	step := func(e any) {
		for _, a := range m.Step(now, e) {
			switch a := a.(type) {
			case fetch.Fail:
				failed = now
			case bitswap.Send:
				for _, e := range a.Entries {
					if !e.Cancel && !e.Have {
						asked++
						say.DontHaves = append(say.DontHaves, c)
					}
				}
			}
		}
	}
	step(engine.Peer{Bitswap: true, ID: "ann"})
	step(fetch.Want{Session: 1, Cids: []cid.Cid{c}})
	for failed.IsZero() && now.Sub(began) < 10*time.Minute {
		now = now.Add(50 * ms)
		step(bitswap.Sent{Peer: "ann"})
		step(engine.Wake{})
		if said := say; len(said.DontHaves) > 0 {
			said.Peer, say = "ann", bitswap.Received{}
			step(said)
		}
		now = now.Add(50 * ms)
		step(bitswap.Sent{Peer: "ann"})
		step(bitswap.Received{Peer: "ann", Haves: []cid.Cid{c}})
	}
	if took := failed.Sub(began); failed.IsZero() || took > time.Minute {
		t.Errorf("asked %d times, given up after %v", asked, took)
	}
}

func TestProvidersAreDialed(t *testing.T) {
	s := newSim(t, 4)
	get := s.node(50*ms, 100*mbps, true)
	seed, dead := s.node(50*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
	dead.Hidden = true
	cids := s.blocks(50, 100<<10, seed)
	s.Providers[cids[0]] = []*exchangetest.Node{dead.Node, seed.Node}
	get.want(1, cids...)
	s.Run(time.Minute, get.done)
	s.took(get, s.Now())
}

// TestLateSeed: a peer that connects while a want is searching is asked.
func TestLateSeed(t *testing.T) {
	s := newSim(t, 5)
	get, seed := s.node(50*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
	cids := s.blocks(10, 1000, seed)
	get.want(1, cids...)
	s.After(1500*ms, func() { s.connect(get, seed) })
	s.Run(time.Minute, get.done)
	s.took(get, s.Now())
}

// TestOnlyRootProvided: the providers of a file's root have the leaves too, though
// nobody provides these, and the root itself came from a peer that has no more.
func TestOnlyRootProvided(t *testing.T) {
	for seed := range uint64(8) {
		s := newSim(t, seed)
		get, partial, full := s.node(50*ms, 100*mbps, true), s.node(5*ms, 100*mbps, false), s.node(50*ms, 100*mbps, false)
		root, leaves := s.blocks(1, 1000, partial, full), s.blocks(64, 4<<10, full)
		s.Providers[root[0]] = []*exchangetest.Node{full.Node}
		s.connect(get, partial)
		get.want(1, root...)
		s.Run(time.Minute, get.done)
		began := s.Now()
		get.want(1, leaves...)
		s.Run(time.Minute, get.done)
		if took := s.took(get, began); took > 5*time.Second {
			t.Errorf("seed %d: took %v", seed, took)
		}
	}
}
