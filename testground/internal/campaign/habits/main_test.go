//go:build campaign && linux

package habits

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var (
	binaryFlag  = flag.String("habits.binary", "", "p2pnode binary of this code (default: build it)")
	releaseFlag = flag.String("habits.release", "", "binary of release 0.6.0 (default: the sequences do without it)")
	firstFlag   = flag.Uint64("habits.first", 1, "seed of the first sequence")
	runsFlag    = flag.Uint64("habits.runs", 10, "number of sequences")
)

// isolatedVariable marks the run inside the namespaces.
const isolatedVariable = "HABITS_ISOLATED"

func TestMain(m *testing.M) {
	flag.Parse()
	switch {
	case !testbed.IsWanted():
		fmt.Println(testbed.Skipped)
	case os.Geteuid() != 0:
		fmt.Println("needs root, to mount disks and to act as another user")
	case os.Getenv(isolatedVariable) != "":
		os.Exit(m.Run())
	default:
		if err := runIsolated(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

// runIsolated runs the tests again, with mounts of their own and a network that has only loopback.
func runIsolated() error {
	dir, err := os.MkdirTemp("", "p2pnode-habits")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary := *binaryFlag
	if binary == "" {
		binary, err = process.Build(context.Background(), dir) // out here, since it may download modules
		if err != nil {
			return err
		}
	}

	args := slices.Concat([]string{"--net", "--mount", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}, os.Args, []string{"-habits.binary", binary})
	inside := exec.Command("unshare", args...)
	inside.Env = append(os.Environ(), isolatedVariable+"=1")
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	return inside.Run()
}

func TestHabits(t *testing.T) {
	releases := installReleases(t)
	counts := &tally{counts: make(map[string]int)}
	t.Cleanup(counts.print)

	for seed := *firstFlag; seed < *firstFlag+*runsFlag; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, seed, releases, counts)
			defer w.close()
			w.play()
		})
	}
}

// A tally counts steps and outcomes, to show what the sequences have reached.
type tally struct {
	mu     sync.Mutex // guards counts
	counts map[string]int
}

func (t *tally) add(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[name]++
}

func (t *tally) print() {
	for _, name := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Printf("%6d  %s\n", t.counts[name], name)
	}
}
