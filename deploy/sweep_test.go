package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// sweepObjects reads what `kubectl apply -k sweep` applies.
func sweepObjects(t *testing.T) cluster {
	t.Helper()
	all := make(cluster)
	k := decode[kustomizationFile](t, "kustomization.yaml", read(t, "sweep/kustomization.yaml"))[0]
	for _, name := range k.Resources {
		for _, o := range decode[object](t, name, read(t, filepath.Join("sweep", name))) {
			if all[o.Kind] == nil {
				all[o.Kind] = make(map[string]object)
			}
			all[o.Kind][o.Metadata.Name] = o
		}
	}
	return all
}

// TestSweepManifests: the Job has as many pods as its command has shards, and the image's Go is that of the daemon's.
func TestSweepManifests(t *testing.T) {
	shards := sweepObjects(t)["Job"]["shards"].Spec
	command := strings.Join(shards.Template.Spec.Containers[0].Command, " ")
	if want := fmt.Sprint(" -shard auto/", shards.Completions); !strings.HasSuffix(command, want) {
		t.Errorf("the command is %q, want it to end in %q", command, want)
	}
	if want := "ARG " + last(t, "ARG") + "\n"; !strings.Contains(read(t, "sweep/Containerfile"), want) {
		t.Errorf("sweep/Containerfile lacks %q", want)
	}
}

// TestSweepCommands runs the commands of both Jobs as their pods would, on a small sweep.
func TestSweepCommands(t *testing.T) {
	testbed.Long(t)
	bin, volume := t.TempDir(), t.TempDir()
	if _, err := process.Run(t.Context(), process.Command{Path: "go", Args: []string{"build", "-ldflags=-w", "-o", bin, "../testground"}}); err != nil {
		t.Fatal(err)
	}
	all := sweepObjects(t)
	runPod := func(job, sweep string, env ...string) error {
		command := all["Job"][job].Spec.Template.Spec.Containers[0].Command
		env = append(env, "SWEEP="+sweep, "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
		_, err := process.Run(t.Context(), process.Command{Path: command[0], Args: command[1:], Dir: volume, Env: env})
		return err
	}

	// The manifest's own sweep is too large to run, but a merge checks its arguments.
	if err := runPod("merge", all["ConfigMap"]["sweep"].Data["SWEEP"]); err == nil || !strings.Contains(err.Error(), "-seed 20") {
		t.Errorf("a merge before the shards: got %v, want the missing runs", err)
	}

	const small = "flash-crowd -floor machine -peers 3 -set size=100000 -seeds 1..9"
	for i := range all["Job"]["shards"].Spec.Completions {
		if err := runPod("shards", small, fmt.Sprint("JOB_COMPLETION_INDEX=", i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := runPod("merge", small); err != nil {
		t.Fatal(err)
	}
	if table := read(t, filepath.Join(volume, "results", "sweep.csv")); !strings.HasSuffix(table, ",9,9,0\n") {
		t.Errorf("want 9 runs and no failure in\n%s", table)
	}
}
