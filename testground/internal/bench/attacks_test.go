package bench

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// TestAttacks: a run is made once, and told of by criterion and in a table.
func TestAttacks(t *testing.T) {
	c := runnertest.New(t, Commands())
	dir := t.TempDir()
	file, runs := filepath.Join(dir, "attacks.md"), filepath.Join(dir, "runs")
	if err := os.WriteFile(file, []byte("# Attacks\n\nBy hand.\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	c.Do(t, runner.ExitOK, "attacks", "-short", "-only", "slow-peers", "-keep", runs)
	c.Says(t, "holds    no attack: slow-peers: honest peers banned", "1 of 1 criteria hold")
	kept, err := filepath.Glob(filepath.Join(runs, "*.json"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("%v are kept: %v", kept, err)
	}
	// What is kept is not run again.
	text, err := os.ReadFile(kept[0])
	if err != nil {
		t.Fatal(err)
	}
	text = []byte(strings.Replace(string(text), `"name": "honest_banned"`, `"name": "another"`, 1))
	if err := os.WriteFile(kept[0], text, 0o666); err != nil {
		t.Fatal(err)
	}
	c.Do(t, runner.ExitFailed, "attacks", "-short", "-only", "slow-peers", "-keep", runs, "-out", file)
	c.Says(t, "no result", "0 of 1 criteria hold")
	table, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"By hand.\n", "## Smaller networks\n", "| no attack: slow-peers | honest peers banned |"} {
		if !strings.Contains(string(table), want) {
			t.Errorf("%q is not in\n%s", want, table)
		}
	}
	c.Do(t, runner.ExitUsage, "attacks", "-only", "nothing of the kind")
	c.Do(t, runner.ExitUsage, "attacks", "-jobs", "0")
	c.Do(t, runner.ExitUsage, "attacks", "more")
}

// TestAttackList: all can be run, and are told apart by their names.
func TestAttackList(t *testing.T) {
	names := make(map[string]bool)
	for _, a := range attackList() {
		if names[a.name] || len(a.goals) == 0 {
			t.Errorf("%s: twice, or without a goal", a.name)
		}
		names[a.name] = true
		clients := []string{scenario.Ours}
		if a.rival != "" {
			clients = append(clients, a.rival)
		}
		for _, client := range clients {
			for _, short := range []bool{false, true} {
				if j, err := a.job(client, "", 1, short); err != nil || j.Check() != nil {
					t.Errorf("%s: %v, %v", a.name, err, j.Check())
				}
			}
		}
	}
}

// TestVerdict: a criterion holds if it does with every seed.
func TestVerdict(t *testing.T) {
	for want, r := range map[string]result{
		"holds":                 {runs: 3, goal: score.AtLeast(99), ours: []float64{100, 99.5, 99}},
		"missed":                {runs: 3, goal: score.AtLeast(99), ours: []float64{100, 99.5, 98}},
		"holds, in 1 of 3 runs": {runs: 3, goal: score.AtMost(10), ours: []float64{3}},
		"no result":             {runs: 1},
	} {
		if got := r.verdict(); got != want || r.holds() != (want == "holds") {
			t.Errorf("%v: %s, want %s", r.ours, got, want)
		}
	}
	late := result{runs: 3, goal: score.AtMost(1), ours: []float64{0.5, 0.9, 2}, attack: attack{median: true}}
	if !late.holds() {
		t.Error("the median does not count")
	}
}

// TestResults: the worst of the seeds is the last, whichever way is up.
func TestResults(t *testing.T) {
	s := &attackSuite{list: []attack{{scenario: "censor", peers: 9, goals: []metric{findIt, records}}}, from: 1, to: 3, ran: make(map[string]measure.Run)}
	for seed, v := range map[uint64]float64{1: 0.5, 2: 1, 3: 0.75} {
		j, err := s.list[0].job(scenario.Ours, "", seed, false)
		if err != nil {
			t.Fatal(err)
		}
		s.ran[j.String()] = measure.Run{
			Measures: []measure.Summary{{Name: "found_share", Count: 1, Max: v}, {Name: "records_sent", Count: 1, Max: 100 * v}},
			Bounds:   []measure.Bound{{Series: "found_share", Label: scenario.AtLeast, Value: 0.99}, {Series: "records_sent", Label: scenario.AtMost, Value: 100}},
		}
	}
	results := s.results()
	if got := results[0]; !slices.Equal(got.ours, []float64{100, 75, 50}) || got.goal != score.AtLeast(99) || got.holds() {
		t.Errorf("%+v", got)
	}
	if got := results[1]; !slices.Equal(got.ours, []float64{50, 75, 100}) || !got.holds() {
		t.Errorf("%+v", got)
	}
}

func TestAttacksWithoutRivals(t *testing.T) {
	plan := func(args ...string) []runner.Job {
		suite := must.Get(parseAttacks(runner.CLI{}, args))
		return must.Get(suite.plan())
	}
	all := plan()
	want := slices.DeleteFunc(slices.Clone(all), func(j runner.Job) bool {
		return cmp.Or(j.Values["client"], scenario.Ours) != scenario.Ours
	})
	if len(want) == len(all) {
		t.Fatal("no rival runs by default")
	}

	got := plan("-rivals=false")
	if !slices.EqualFunc(got, want, func(a, b runner.Job) bool { return a.String() == b.String() }) {
		t.Errorf("the runs without rivals are %v, want %v", got, want)
	}
}
