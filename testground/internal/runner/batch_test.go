package runner

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// A run that release 0.4.0 has kept is found with -net mem, and a run on today's default does not replace it.
func TestKeptRunsOfAnEarlierDefault(t *testing.T) {
	const earlier = "fetch-seed-1-e2c64e5629698fdc.json"
	j := Job{Scenario: must.Get(scenario.Find("fetch")), Peers: 2, Seed: 1, Values: map[string]string{"size": "100000"}}
	if got := (runCache{}).file(j); got == earlier {
		t.Errorf("a run on the default network is kept as %s, want another name than mem's", got)
	}
	j.Net = "mem"
	if got := (runCache{}).file(j); got != earlier {
		t.Errorf("a run on mem is kept as %s, want %s", got, earlier)
	}
}

func TestPreemptedRunIsNotKept(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGTERM")
	}
	c := newConsole(t, brokenCommand)
	b := Batch{AtOnce: 1, Keep: t.TempDir()}
	var result string
	err := c.RunAll(t.Context(), []Job{broken("preempted")}, b, func(_ int, run report.Run, _ string) { result = run.Result })

	if result != measure.Interrupted || err == nil {
		t.Errorf("the run is %q and the batch returns %v, want an interruption and an error", result, err)
	}
	if kept := must.Get(os.ReadDir(b.Keep)); len(kept) > 0 {
		t.Errorf("%v is kept, want nothing, so that the next attempt repeats the run", kept)
	}
}

func TestCompareNamesDifferentNets(t *testing.T) {
	c := newConsole(t, ChildCommand)
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	c.do(t, ExitOK, "run", "fetch", "-set", "size=1000", "-net", "mem", "-out", a)
	c.do(t, ExitOK, "run", "fetch", "-set", "size=1000", "-out", b)
	c.do(t, ExitOK, "compare", a, b)
	c.says(t, "b ran on -net cubic, and a on -net mem")
}
