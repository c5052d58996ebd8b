package machine_test

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/testground/internal/machine"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// small is each scenario at a size at which it takes few milliseconds.
var small = map[string]map[string]string{
	"churn":       {"minutes": "1", "adds": "3", "size": "200000", "block": "50000"},
	"flash-crowd": {"size": "500000", "block": "50000"},
	"free-riders": {"size": "500000", "block": "50000"},
	"many-wants":  {"wants": "200"},
	"partition":   {"cut": "40s", "size": "300000", "block": "50000"},
	"slow-peers":  {"size": "3000000", "block": "100000"},
}

const smallPeers = 8

func find(t testing.TB, name string) machine.Scenario {
	t.Helper()
	s, found := machine.Find(name)
	if !found {
		t.Fatalf("no scenario %q", name)
	}
	return s
}

// play runs a scenario with the swarm, and with bitswap alone.
func play(t *testing.T, s machine.Scenario, seed uint64, peers int, params map[string]string) (results [2]machine.Result) {
	t.Helper()
	for i, protocol := range []string{"swarm", "bitswap"} {
		o := machine.RunOptions{Seed: seed, Peers: peers, Params: map[string]string{"protocol": protocol}}
		maps.Copy(o.Params, params)
		res, err := s.Run(o)
		if err != nil {
			t.Errorf("%v: %v", o.Params, err)
		}
		if res.Tally.Delivered == 0 || len(res.Measures) == 0 || (res.Tally.Channels > 0) != (protocol == "swarm") {
			t.Errorf("%s, seed %d, %v: %+v, %d measures", s.Name, seed, o.Params, res.Tally, len(res.Measures))
		}
		results[i] = res
	}
	return results
}

// TestScenarios plays each, nightly with its defaults.
func TestScenarios(t *testing.T) {
	for _, s := range machine.Scenarios() {
		t.Run(s.Name, func(t *testing.T) {
			for seed := range testbed.NightlySize[uint64](1, 3) {
				play(t, s, seed, testbed.NightlySize(smallPeers, s.Peers), testbed.NightlySize(small[s.Name], nil))
			}
		})
	}
}

// TestVariants plays stories that parameters tell.
func TestVariants(t *testing.T) {
	testbed.Nightly(t)
	for _, c := range []struct {
		name   string
		params map[string]string
	}{
		{"partition", map[string]string{"way": "drop"}},
		{"partition", map[string]string{"cut": "10s"}}, // healed before anybody notices
		{"free-riders", map[string]string{"manner": "greedy"}},
		{"free-riders", map[string]string{"manner": "boaster"}},
		{"free-riders", map[string]string{"manner": "corrupt"}},
		{"flash-crowd", map[string]string{"loss": "0.02", "drop": "0.02", "jitter": "50ms"}},
		{"many-wants", map[string]string{"drop": "0.04"}},
		{"flash-crowd", map[string]string{"skew": "24h", "drift": "50000"}},
		{"flash-crowd", map[string]string{"uplink": "0", "downlink": "0"}},
		{"churn", map[string]string{"leave": "1", "away": "5s", "drop": "0.01"}},
	} {
		for seed := range uint64(2) {
			play(t, find(t, c.name), seed, 24, c.params)
		}
	}
}

// TestSameSeed: a run follows from its seed.
func TestSameSeed(t *testing.T) {
	seen := make(map[string]uint64)
	for seed := range testbed.NightlySize[uint64](3, 100) {
		for _, s := range machine.Scenarios() {
			again := play(t, s, seed, smallPeers, small[s.Name])
			for i, a := range play(t, s, seed, smallPeers, small[s.Name]) {
				if b := again[i]; a.Trace != b.Trace || a.Time != b.Time || a.Tally != b.Tally {
					t.Fatalf("%s, seed %d: two runs differ:\n%+v\n%+v", s.Name, seed, a, b)
				}
				if other, twice := seen[a.Trace]; twice {
					t.Errorf("%s: seeds %d and %d give the same trace", s.Name, seed, other)
				}
				seen[a.Trace] = seed
			}
		}
	}
}

// TestThousands: ten thousand peers, of which some hundreds fetch, cost less than a minute.
func TestThousands(t *testing.T) {
	testbed.Nightly(t)
	const active = 300
	began := time.Now()
	both := play(t, find(t, "flash-crowd"), 1, 10_000, map[string]string{"active": "300", "size": "2097152"})
	for _, res := range both {
		if res.Tally.Delivered != active*9 {
			t.Errorf("%d blocks delivered, want %d", res.Tally.Delivered, active*9)
		}
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("took %v", took)
	}
}

// follower counts what it is told.
type follower struct{ values, bounds int }

func (f *follower) Value(string, measure.Point) { f.values++ }
func (f *follower) Graph(measure.Graph)         {}
func (f *follower) Bound(measure.Bound)         { f.bounds++ }

// TestOnlookers: whoever looks on sees all, and changes nothing.
func TestOnlookers(t *testing.T) {
	s := find(t, "flash-crowd")
	alone, err := s.Run(machine.RunOptions{Seed: 3, Peers: 20, Params: small[s.Name]})
	if err != nil {
		t.Fatal(err)
	}
	var f follower
	ticks, last := 0, time.Duration(-1)
	seen, err := s.Run(machine.RunOptions{Seed: 3, Peers: 20, Params: small[s.Name], Follow: &f, Tick: func(at time.Duration, up int) {
		if ticks++; at <= last || up != 20 {
			t.Errorf("at %v, after %v, %d are up", at, last, up)
		}
		last = at
	}})
	if err != nil || seen.Trace != alone.Trace || seen.Tally != alone.Tally {
		t.Errorf("alone %.16s, seen %.16s, %v", alone.Trace, seen.Trace, err)
	}
	values := 0
	for _, m := range seen.Measures {
		values += m.Count
	}
	if f.values != values || f.bounds != 1 || ticks < 1 || ticks > int(seen.Time/time.Second) {
		t.Errorf("heard %+v of %d values, %d ticks in %v", f, values, ticks, seen.Time)
	}
}

// TestOver: a run whose time is over ends, whatever it does at that moment.
func TestOver(t *testing.T) {
	for _, s := range machine.Scenarios() {
		res, err := s.Run(machine.RunOptions{Seed: 1, TimeMax: 1500 * time.Millisecond})
		var over *machine.OverError
		if !errors.As(err, &over) || over.Max != 1500*time.Millisecond || res.Time < time.Second || res.Time > over.Max {
			t.Errorf("%s ends at %v: %v", s.Name, res.Time, err)
		}
	}
	if _, found := machine.Find("flash-crwd"); found {
		t.Error("found what there is not")
	}
}

// TestBadInput: what cannot be run says why.
func TestBadInput(t *testing.T) {
	s := find(t, "flash-crowd")
	for _, c := range []struct {
		peers  int
		params map[string]string
		says   string
	}{
		{1, nil, "at least 2"},
		{4, map[string]string{"uplnk": "1mbit"}, "no parameter"},
		{4, map[string]string{"uplink": "fast"}, "not a rate"},
		{4, map[string]string{"uplink": "-1mbit"}, "not a rate"},
		{4, map[string]string{"loss": "2"}, "between 0 and 1"},
		{4, map[string]string{"loss": "NaN"}, "between 0 and 1"},
		{4, map[string]string{"loss": "100%"}, "parameter loss"},
		{4, map[string]string{"jitter": "2000000h"}, "parameter jitter"},
		{4, map[string]string{"jitter": "-1s"}, "negative"},
		{4, map[string]string{"size": "many"}, "invalid syntax"},
		{4, map[string]string{"protocol": "ftp"}, "none of bitswap, swarm"},
		{4, map[string]string{"drift": "1000000"}, "stand still"},
		{4, map[string]string{"block": "0"}, "blocks of 0 bytes"},
	} {
		if _, err := s.Run(machine.RunOptions{Peers: c.peers, Params: c.params}); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%d peers, %v: got %v, want %q", c.peers, c.params, err, c.says)
		}
	}
}

// TestFailedFetch: the time until a fetch fails is no completion time.
func TestFailedFetch(t *testing.T) {
	res, err := find(t, "flash-crowd").Run(machine.RunOptions{Peers: 4, Params: map[string]string{"size": "100000", "uplink": "1"}})
	if err == nil || len(res.Measures) > 0 {
		t.Errorf("got %+v, %v", res.Measures, err)
	}
}
