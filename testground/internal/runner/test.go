package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// flagsVariable holds flags that override a test's own.
const flagsVariable = "LAB_FLAGS"

// Test runs a scenario within a Go test, with the flags of "run" that say what is run.
func Test(t *testing.T, s scenario.Scenario, args []string) {
	t.Helper()
	s.Name = cmp.Or(s.Name, t.Name())
	j, more := Job{Scenario: s, Values: make(map[string]string), program: "go test"}, os.Getenv(flagsVariable)
	set := flag.NewFlagSet("lab.Test", flag.ContinueOnError)
	j.flags(set)
	rest, err := CLI{Errs: io.Discard}.Parse(set, append(args[:len(args):len(args)], strings.Fields(more)...))
	if err == nil && (len(rest) > 0 || j.profile != "") {
		err = fmt.Errorf("lab.Test: unexpected %q", append(rest, "-cpuprofile")[0])
	}
	if err = cmp.Or(err, j.Check()); err != nil {
		t.Fatal(err)
	}
	if !given(set, "seed") {
		j.Seed = rand.Uint64N(1e9)
		more = strings.TrimSpace(fmt.Sprint(more, " -seed ", j.Seed))
	}
	dir, _ := os.Getwd() // a test starts in its package's folder
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	if j.Exact && !det.Exact {
		testExactly(t, dir, only, more)
		return
	}
	replay := fmt.Sprintf("go test -count=1 -run %s %s", quote(only), quote(dir))
	if more != "" {
		replay = flagsVariable + "=" + quote(more) + " " + replay
	}
	// At once, because a panic or a timeout discards what a test has logged.
	fmt.Printf("%s: seed %d; to replay: %s\n", t.Name(), j.Seed, replay)
	defer func() {
		if t.Helper(); t.Failed() && !j.Exact {
			t.Logf("seed %d; to replay: %s\nif it depends on the order of goroutines, add -det to %s, and try -schedule 1, 2, …", j.Seed, replay, flagsVariable)
		}
	}()
	if Versions()[raceVersion] != "" {
		runtime.GOMAXPROCS(1) // timers of a bubble on two processors crash the race detector (golang/go#78156)
	}
	det.Seed(new(testing.T), j.Seed, j.schedule) // t may be parallel, which Seed refuses; it is alone in this process
	if j.real {
		err = j.test(t.Context(), t)
	} else {
		synctest.Test(t, func(inner *testing.T) { err = j.test(inner.Context(), t) })
	}
	if err != nil {
		t.Fatal(err)
	}
}

// test is run without a parent process.
func (j Job) test(ctx context.Context, t *testing.T) error {
	r, closeNet, err := j.stage(nil)
	if err != nil {
		return err
	}
	r.Logf = func(format string, args ...any) {
		fmt.Fprintf(t.Output(), "%8.1fs  %s\n", r.Net.Age().Seconds(), fmt.Sprintf(format, args...))
	}
	result := make(chan error, 1)
	go func() { // of its own, which t.Fatal may end
		defer close(result)
		result <- j.play(ctx, r)
	}()
	select {
	case err = <-result:
	case <-time.After(j.timeMax() + graceTime):
		panic(errOverdue)
	}
	err = errors.Join(err, closeNet())
	j.linger()
	if det.Exact {
		r.Logf("hash %s", hashOf(r.Net))
	}
	return err
}

// testExactly repeats a test in a build with the patched runtime.
func testExactly(t *testing.T, dir, only, flags string) {
	t.Helper()
	binary, err := det.BuildTest(t.Context(), dir)
	if err != nil {
		t.Fatal("-det:", err)
	}
	cmd := exec.CommandContext(t.Context(), binary, "-test.v", "-test.run", only)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(det.Environ(os.Environ()), flagsVariable+"="+flags), t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal("the deterministic run failed:", err)
	}
}
