package runner

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var detFlag = flag.Bool("runner.det", false, "also shard a sweep of complete nodes with -det, whose first build takes minutes")

// TestShards: three shards, merged, give the sweep.csv of one run. Both floors are deterministic here.
func TestShards(t *testing.T) {
	t.Run("machines", func(t *testing.T) {
		mergeThreeShards(t, newConsole(t, ChildCommand), "flash-crowd -floor machine -set size=100000")
	})
	t.Run("nodes", func(t *testing.T) {
		if !*detFlag {
			t.Skip("builds the simulator with the patched runtime: run with -runner.det")
		}
		c := newConsole(t, ChildCommand)
		c.source.dir = must.Get(filepath.Abs("../.."))
		_, remove, err := c.Prepared(t.Context(), true) // the commands have too little time for the first build
		remove()
		if err != nil {
			t.Fatal(err)
		}
		mergeThreeShards(t, c, "gossip -det -set messages=2")
	})
}

func mergeThreeShards(t *testing.T, c *console, job string) {
	kept, whole, merged := t.TempDir(), t.TempDir(), t.TempDir()
	sweep := func(want int, more ...string) {
		t.Helper()
		c.do(t, want, slices.Concat(strings.Fields("sweep "+job+" -vary peers=3,4 -seeds 1..2"), more)...)
	}
	sweep(ExitOK, "-out", whole)

	// Each shard gets its index in another way.
	sweep(ExitOK, "-keep", kept, "-shard", "0/3")
	c.says(t, "2 of 4 runs")
	t.Setenv(kubernetesIndex, "1")
	sweep(ExitOK, "-keep", kept, "-shard", "auto/3")

	sweep(ExitFailed, "-keep", kept, "-merge")
	c.says(t, "1 of 4 runs are missing", "-peers 4 -seed 1 ", "median")

	t.Setenv(kubernetesIndex, "")
	t.Setenv(slurmIndex, "2")
	sweep(ExitOK, "-keep", kept, "-shard", "auto/3")
	sweep(ExitOK, "-keep", kept, "-shard", "8/9")
	c.says(t, "0 of 4 runs")

	c.Child, c.source.dir = []string{filepath.Join(kept, "no-program")}, "" // a merge neither builds nor runs
	sweep(ExitOK, "-keep", kept, "-merge", "-out", merged)
	want, err := os.ReadFile(filepath.Join(whole, "sweep.csv"))
	if err != nil || strings.Count(string(want), "\n") < 3 {
		t.Fatalf("one run wrote %q: %v", want, err)
	}
	if got, err := os.ReadFile(filepath.Join(merged, "sweep.csv")); err != nil || string(got) != string(want) {
		t.Errorf("the shards give\n%s\nand one run\n%s\n%v", got, want, err)
	}
}

func TestShardMistakes(t *testing.T) {
	t.Setenv(kubernetesIndex, "")
	t.Setenv(slurmIndex, "")
	c, dir := newConsole(t, ChildCommand), t.TempDir()
	for args, want := range map[string]string{
		"-shard 3/3": "want 0 to 2", "-shard -1/3": "want 0 to 2", "-shard 1": "such as 0/3", "-shard 0/0": "such as 0/3",
		"-shard auto/3": slurmIndex, "-shard 0/3 -merge": "later call", "-shard 0/3 -out x": "-out",
		"-shard 0/3 -keep=": "need -keep", "-merge -keep=": "need -keep", "-shard 0/2 -seeds 1 -vary peers=3,1": "at least 2",
	} {
		c.do(t, ExitUsage, append([]string{"sweep", "gossip", "-keep", dir}, strings.Fields(args)...)...)
		c.says(t, want)
	}
}
