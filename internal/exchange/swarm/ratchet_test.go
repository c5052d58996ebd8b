package swarm_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestRatchet holds the speed of crowds within 3 % of the recorded figures. A figure is the time
// of the last peer as a multiple of what the uplinks allow, averaged over seeds. A change that
// improves one records the new figure here, so that the gain cannot be lost again.
func TestRatchet(t *testing.T) {
	testbed.Long(t)
	crowd := func(n, degree int, up float64) func(*sim) float64 {
		return func(s *sim) float64 { return s.flashCrowd(n, degree, up).worst }
	}
	distant := func(n int) func(*sim) float64 {
		return func(s *sim) float64 { return s.distantReaders().flashCrowd(n, 0, 10*mbit).worst }
	}
	whole := func(s *sim) float64 {
		other := newSimWithHash(t, s.seed, len(s.Leaves), s.Leaves[0].Size(), multihash.BLAKE3)
		other.CheckEvery = 0
		return crowd(16, 8, 10*mbit)(other)
	}
	for _, c := range []struct {
		name     string
		seeds    uint64
		leafSize int
		run      func(*sim) float64
		want     float64
	}{
		{"16 peers", 12, 256 << 10, crowd(16, 8, 10*mbit), 1.179},
		{"16 peers, large leaves", 16, 1 << 20, crowd(16, 8, 10*mbit), 1.302},
		{"16 slow peers, large leaves", 8, 1 << 20, crowd(16, 0, 1*mbit), 1.207},
		{"64 peers", 2, 256 << 10, crowd(64, 8, 10*mbit), 1.240},
		{"16 distant readers, large leaves", 6, 1 << 20, distant(16), 1.598},
		{"16 distant readers", 2, 256 << 10, distant(16), 1.465},
		{"12 peers and 4 free riders", 12, 256 << 10, (*sim).besideRiders, 1.384},
		{"16 peers, whole leaves", 12, 256 << 10, whole, 1.351},
	} {
		got := 0.0
		for seed := range c.seeds {
			s := newSim(t, seed+1, ratchetSize/c.leafSize, c.leafSize)
			s.CheckEvery = 0 // other tests check the invariants, which costs more than the run
			got += c.run(s) / float64(c.seeds)
		}
		t.Logf("%s: %.3f", c.name, got)
		if math.Abs(got/c.want-1) > 0.03 {
			t.Errorf("%s: %.3f times the bound, recorded %.3f", c.name, got, c.want)
		}
	}
}

const ratchetSize = 8 << 20 // bytes

// besideRiders runs a crowd in which four peers upload next to nothing, and times the others.
func (s *sim) besideRiders() float64 {
	const up = 10 * mbit
	s.node(50*ms, up).fillUp()
	for range 12 {
		s.node(50*ms, up)
	}
	givers := s.nodes[1:]
	for range 4 {
		s.node(50*ms, up/1000)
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
		s.t.Fatal("the crowd did not finish in an hour")
	}
	return s.Now().Sub(began).Seconds() / (ratchetSize / up)
}
