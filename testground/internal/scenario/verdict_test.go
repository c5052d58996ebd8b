package scenario

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// inRun calls f with a run that has no peers yet, in virtual time.
func inRun(t *testing.T, s Scenario, c sim.Config, peers int, values map[string]string, f func(*testing.T, *Run)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := sim.New(c)
		defer n.Close()
		r, err := NewRun(s, n, peers, values)
		if err != nil {
			t.Fatal(err)
		}
		f(t, r)
	})
}

func TestWrongBytesAreNoRefusal(t *testing.T) {
	inRun(t, partition, sim.Config{}, 1, nil, func(t *testing.T, r *Run) {
		if err := errors.Join(r.Populate(), r.Start(t.Context(), r.Net.Peers())); err != nil {
			t.Fatal(err)
		}
		p := r.Net.Peers()[0]
		c, err := r.add(t.Context(), p, 100)
		if err != nil {
			t.Fatal(err)
		}
		c.sum[0]++
		if came, err := r.answered(t.Context(), p, c, time.Minute); came || err == nil {
			t.Errorf("wrong bytes: came is %v, and the error %v", came, err)
		}
	})
}

func TestUnknownHopsStayUnknown(t *testing.T) {
	inRun(t, gossip, sim.Config{}, 5, nil, func(t *testing.T, r *Run) {
		if err := r.Populate(); err != nil {
			t.Fatal(err)
		}
		p := r.Net.Peers()
		g := &spread{r: r, sent: make(map[int]time.Time), hops: make(map[int]map[peer.ID]int)}
		message := g.message(0, 4, p[0])
		g.heard(p[2], message, p[1].ID()) // before its forwarder
		g.heard(p[3], message, p[2].ID())
		g.heard(p[1], message, p[0].ID())
		if hops := r.Measure.Summarize("hops"); hops.Count != 1 || hops.Min != 1 {
			t.Errorf("hops are %+v, want only the one that is known", hops)
		}
	})
}

// uncuttable is a network on which partitions have no effect.
type uncuttable struct{ sim.Fabric }

func (uncuttable) SetCut(a, b int, c fabric.Cut) {}

// TestFailuresWithoutACause: a failure that no other error has caused is still a readable sentence.
func TestFailuresWithoutACause(t *testing.T) {
	readable := func(t *testing.T, err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "%!") {
			t.Errorf("got %v, want a sentence with %q", err, want)
		}
	}
	config := sim.Config{Medium: func(o fabric.Options) sim.Fabric { return uncuttable{sim.Mem(o)} }}
	for _, c := range []struct {
		scenario Scenario
		peers    int
		values   map[string]string
		want     string
	}{
		{editors, 2, map[string]string{"version": "3"}, "version 1 or 2"},
		{fetchDAG, 2, map[string]string{"count": "0"}, "at least 1"},
		{flood, 2, nil, "at least 3"},
		{partition, 6, nil, "across the partition"},
	} {
		inRun(t, c.scenario, config, c.peers, c.values, func(t *testing.T, r *Run) {
			readable(t, c.scenario.Run(t.Context(), r), c.want)
		})
	}

	inRun(t, bootstrap, config, 3, nil, func(t *testing.T, r *Run) {
		peers, err := r.startNetwork(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		unprovided := peer.ToCid(peers[2].ID())
		readable(t, r.find(t.Context(), peers[0], unprovided, peers[1]), "is not found")
	})
}
