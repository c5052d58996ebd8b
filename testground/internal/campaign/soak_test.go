//go:build campaign

package campaign

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "panic" {
		panic("wrong on purpose")
	}
	runnertest.Main(m)
}

func TestSoak(t *testing.T) {
	c := runnertest.New(t, Commands())
	c.Do(t, runner.ExitOK, "soak", "-seed", "1", "-minutes", "0.000000001")
	c.Says(t, "soak -seed 1", "0 runs")
	for args, want := range map[string]string{"-minutes 0": "must be positive", "-minutes NaN": "must be positive", "now": "unexpected"} {
		c.Do(t, runner.ExitUsage, strings.Fields("soak "+args)...)
		c.Says(t, want)
	}
	c.Child[1] = "panic"
	dir := t.TempDir()
	c.Do(t, runner.ExitFailed, "soak", "-seed", "1", "-minutes", "1", "-runs", "3", "-out", dir)
	c.Says(t, "   1  ", "panicked", "to repeat: go run ./testground run ", " -set jitter=", " -set loss=")
	if strings.Contains(c.Stdout.String(), "   2  ") {
		t.Errorf("it goes on after a failure:\n%s", c.Stdout.String())
	}
	if run, _, err := measure.Load(filepath.Join(dir, "run-1")); err != nil || run.Result != measure.Panicked {
		t.Errorf("got %+v, %v", run, err)
	}
	seen := make(map[string]bool)
	rng := rand.New(rand.NewPCG(1, 0))
	for range 1000 { // three of four are of mixed faults
		j := randomJob(rng)
		if err := j.Check(); err != nil {
			t.Fatalf("%s: %v", j, err)
		}
		r, err := scenario.NewRun(j.Scenario, nil, j.Peers, j.Values)
		if err != nil {
			t.Fatal(err)
		}
		if r.Line(); r.Check() != nil || j.Peers < soakPeersMin || j.Peers > soakPeersMax {
			t.Fatalf("%s: %v", j, r.Check())
		}
		seen[j.Scenario.Name] = true
	}
	if len(seen) != len(scenario.All()) {
		t.Errorf("a soak knows %d of %d scenarios", len(seen), len(scenario.All()))
	}
}
