package bench

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
)

// TestReach: what is kept is told, and not made again.
func TestReach(t *testing.T) {
	c := runnertest.New(t, Commands())
	dir := t.TempDir()
	for name, r := range map[string]reach.Result{
		"p2pnode, 1": {First: 1, Took: 5, Rate: 45e6, How: reach.Punched},
		"p2pnode, 2": {First: 2, Took: 6, Rate: 44e6, How: reach.Punched},
		"p2pnode, 3": {First: 1.5, Took: 6, Rate: 43e6, How: reach.Punched},
		"kubo, 1":    {First: 8, Took: 12, Rate: 40e6, How: reach.Relayed},
		"kubo, 2":    {First: 9, Took: 12, Rate: 40e6, How: reach.Punched},
		"kubo, 3":    {Took: 60, Failure: "no | way"},
	} {
		text, err := json.Marshal(r)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "cone to cgnat, "+name+".json"), text, 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "reach.md")
	c.Do(t, runner.ExitOK, "reach", "-keep", dir, "-only", "cone → cgnat", "-out", file)
	row := "| cone → cgnat | ≤ 3 s, punched, ≥ 80 % | 1.50 (2.00) | punched | 88 | holds |" +
		" 9.00 (9.00); 1 of 3 fail: no \\| way | punched 1×, relayed 1× | 80 |"
	c.Says(t, row)
	if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), row) {
		t.Errorf("%v, and in the file is\n%s", err, text)
	}
	c.Do(t, runner.ExitOK, "reach", "-keep", dir, "-runs", "0")
	c.Says(t, row, "| cone → cone | ≤ 3 s, punched, ≥ 80 % | – | – | – | no result | – | – | – |")
	c.Do(t, runner.ExitUsage, "reach", "-only", "nothing of the kind")
	c.Do(t, runner.ExitUsage, "reach", "-runs", "0")
	c.Do(t, runner.ExitUsage, "reach", "more")
}

// TestMissed: a goal that is not reached is named.
func TestMissed(t *testing.T) {
	pair := reachCase{first: 3, share: 80, how: reach.Punched}
	good := reach.Result{First: 1, Took: 5, Rate: 45e6, How: reach.Punched}
	slow, weak, relayed := good, good, good
	slow.First, weak.Rate, relayed.How = 4, 30e6, reach.Relayed
	for _, tt := range []struct {
		l    reachCase
		runs []reach.Result
		want string
	}{
		{pair, []reach.Result{good, good, slow}, "holds"},
		{pair, []reach.Result{good, slow, slow}, "missed: first byte"},
		{pair, []reach.Result{good, weak, weak}, "missed: rate"},
		{pair, []reach.Result{good, good, relayed}, "missed: way"},
		{pair, []reach.Result{good, good, {Failure: "no way"}}, "missed: failed"},
		{pair, nil, "no result"},
		{reachCase{fails: true, took: 10}, []reach.Result{{Failure: "no way", Took: 9}}, "holds"},
		{reachCase{fails: true, took: 10}, []reach.Result{{Failure: "no way", Took: 11}}, "missed: time"},
		{reachCase{fails: true, took: 10}, []reach.Result{good}, "missed: unexpected success, time"},
		{reachCase{took: 30}, []reach.Result{{Took: 31}}, "missed: time"},
		{reachCase{most: 100, new: 20}, []reach.Result{{Most: 101, Minutes: []int64{0, 21, 0}}}, "missed: connections, new connections"},
		{reachCase{most: 100, new: 20}, []reach.Result{{Most: 100, Minutes: []int64{20, 20}}}, "holds"},
	} {
		if got := tt.l.verdict(tt.runs); got != tt.want {
			t.Errorf("%+v: %s, want %s", tt.runs, got, tt.want)
		}
	}
}

// TestReachCases: all rows have names of their own, and can be run.
func TestReachCases(t *testing.T) {
	names := make(map[string]bool)
	for _, l := range reachCases() {
		if names[l.name] || l.trial(reach.Ours) == nil || l.goal() == "" {
			t.Errorf("%s: twice, or not whole", l.name)
		}
		names[l.name] = true
	}
}

// TestEventVerdicts: the worst run of an event counts, and success alone is not enough.
func TestEventVerdicts(t *testing.T) {
	outage := reachCase{event: &reach.Event{Fault: reach.Outage, At: reach.Sharer, Gap: outageGap, Load: reach.File, Size: eventSize}}
	good := reach.Result{Stall: 3, Waited: true, Carried: 200_000}
	slow, silent, relayed := good, good, good
	slow.Stall, silent.Waited, relayed.Carried = 16, false, 2_000_000
	for want, r := range map[string]reach.Result{
		"holds": good, "missed: time": slow, "missed: silent": silent, "missed: not punched": relayed,
		"missed: gave up": {Failure: "gave up", Waited: true},
	} {
		if got := outage.eventCells([]reach.Result{good, r, good}); got[len(got)-1] != want {
			t.Errorf("%+v: %q, want %s", r, got, want)
		}
	}
}

// TestNewcomerVerdicts: every run must be in time, and a failure must be explained on both sides.
func TestNewcomerVerdicts(t *testing.T) {
	for _, tt := range []struct {
		fails bool
		runs  []reach.Result
		want  string
	}{
		{false, []reach.Result{{First: 2}, {First: 5}}, "holds"},
		{false, []reach.Result{{First: 2}, {First: 2}, {First: 6}}, "missed: first byte"},
		{false, []reach.Result{{First: 2}, {Failure: "gave up"}}, "missed: gave up"},
		{true, []reach.Result{{Failure: "a symmetric NAT", Told: "a symmetric NAT"}}, "holds"},
		{true, []reach.Result{{Failure: "a symmetric NAT"}}, "missed: the sharer gets no reason"},
		{true, []reach.Result{{Failure: "not found", Told: "a symmetric NAT"}}, "missed: the receiver gets no reason"},
	} {
		if got := (reachCase{fails: tt.fails}).newcomerCells(tt.runs); got[len(got)-1] != tt.want {
			t.Errorf("%+v: %q, want %s", tt.runs, got, tt.want)
		}
	}
}
