//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

var (
	binaryFlag  = flag.String("faults.binary", "", "p2pnode binary to test (default: build it)")
	callsFlag   = flag.String("faults.calls", "", `regular expression that selects calls, such as "^sync repo/state" (default: all)`)
	hostFlag    = flag.String("faults.host", "", "program that embeds a node (default: build ./host)")
	onlyFlag    = flag.String("faults.only", "", "regular expression that selects operations (default: all)")
	seedFlag    = flag.Uint64("faults.seed", 1, "seed of the sample")
	timeoutFlag = flag.Duration("faults.timeout", time.Minute, "time after which a command counts as hung")
	trialsFlag  = flag.String("faults.trials", "6", `size of each operation's sample, or "all"`)
)

const allTrials = "all"

func TestMain(m *testing.M) {
	inject.Enter()
	flag.Parse()
	code, err := runIsolated(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func TestSweep(t *testing.T) {
	only, err := regexp.Compile(*onlyFlag)
	must.Succeed(t, err)
	aged := newAgedFixture(newMachine(t, *binaryFlag))
	var rows []*row
	t.Cleanup(func() { printTable(rows) })
	for _, op := range operations() {
		if !only.MatchString(op.name) {
			continue
		}
		r := &row{operation: op.name, found: make(map[harm]int)}
		rows = append(rows, r)
		t.Run(op.name, func(t *testing.T) {
			t.Parallel() // the trials of one operation share a folder and a peer ID, so they run in turn
			sweep(t, rehearse(newMachine(t, *binaryFlag), op, aged), r)
		})
	}
}

// sweep runs the trials of one operation.
func sweep(t *testing.T, s *script, r *row) {
	r.calls = len(s.calls)
	all := inject.Faults(s.calls)
	wanted, err := regexp.Compile(*callsFlag)
	must.Succeed(t, err)
	faults := slices.DeleteFunc(slices.Clone(all), func(f inject.Fault) bool { return !wanted.MatchString(f.First(s.calls).String()) })
	if *trialsFlag != allTrials {
		for _, fault := range sample(t, faults) {
			try(t, s, fault, r)
		}
		return
	}
	for _, fault := range faults {
		// Goroutines race, so a run may make more calls than the rehearsal did.
		for try(t, s, fault, r) {
			fault.N++
			if slices.Contains(all, fault) {
				break
			}
		}
	}
}

func sample(t *testing.T, faults []inject.Fault) []inject.Fault {
	size, err := strconv.ParseUint(*trialsFlag, 10, 31)
	must.Succeed(t, err)
	rnd := rand.New(rand.NewPCG(*seedFlag, 0))
	rnd.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	return faults[:min(int(size), len(faults))]
}

// try runs one trial as a subtest, and reports whether the fault has hit a call.
func try(t *testing.T, s *script, fault inject.Fault, r *row) (hit bool) {
	t.Run(fault.String(), func(t *testing.T) {
		trial := s.runTrial(t, fault)
		call, failed := trial.firstFailed()
		hit = failed
		if hit {
			r.trials++
			t.Logf("%s: %s", call, trial.summary())
		}
		for harm, details := range trial.found {
			r.found[harm]++
			t.Errorf("%s: %s", harm, details)
		}
		if t.Failed() {
			t.Logf("output:\n%s", trial.excerpt())
			t.Logf("replay: go test -tags campaign ./testground/internal/campaign/faults -run '%s$' -faults.only '^%s$' -faults.trials all", t.Name(), r.operation)
		}
	})
	return hit
}

// A row sums up the trials of one operation.
type row struct {
	operation     string
	calls, trials int
	found         map[harm]int // trials
}

func printTable(rows []*row) {
	total := &row{operation: "total", found: make(map[harm]int)}
	for _, r := range rows {
		total.calls += r.calls
		total.trials += r.trials
		for harm, count := range r.found {
			total.found[harm] += count
		}
	}
	if *trialsFlag != allTrials {
		fmt.Printf("A sample from seed %d:\n", *seedFlag)
	}
	fmt.Println("| operation | calls | trials | losses | crashes | false successes | hangs | outages |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|")
	for _, r := range append(rows, total) {
		fmt.Printf("| %s | %d | %d | %d | %d | %d | %d | %d |\n", r.operation, r.calls, r.trials,
			r.found[loss], r.found[crash], r.found[falseSuccess], r.found[hang], r.found[outage])
	}
}

// scratch returns a folder in memory, if there is one, whose path is short enough for a socket.
func scratch(t *testing.T) string {
	dir, err := os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), "/dev/shm"), "faults")
	if err != nil {
		dir, err = os.MkdirTemp("", "faults")
	}
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(dir)) })
	resolved, err := filepath.EvalSymlinks(dir)
	must.Succeed(t, err)
	return resolved
}

// limited returns a context for one command or request.
func limited(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), *timeoutFlag)
}
