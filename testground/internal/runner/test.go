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

	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	flagsVariable = "LAB_FLAGS"         // holds flags that override a test's own
	childVariable = "LAB_CHILD"         // is set in the process that repeats a test
	peerLabels    = "tracebacklabels=1" // has stacks name their peers
)

// Test runs a scenario within a Go test. It takes those flags of the command "run" that define a job.
func Test(t *testing.T, s scenario.Scenario, args []string) {
	t.Helper()
	s.Name = cmp.Or(s.Name, t.Name())
	j, more := Job{Scenario: s, Values: make(map[string]string), program: "go test"}, os.Getenv(flagsVariable)
	set := flag.NewFlagSet("lab.Test", flag.ContinueOnError)
	j.flags(set)
	isolate := set.Bool("isolate", false, "run the test in a child process")
	rest, err := CLI{Errs: io.Discard}.Parse(set, append(args[:len(args):len(args)], strings.Fields(more)...))
	if err == nil && (len(rest) > 0 || j.profile != "") {
		err = fmt.Errorf("lab.Test: unexpected %q", append(rest, "-cpuprofile")[0])
	}
	if err = cmp.Or(err, j.Check()); err != nil {
		t.Fatal(err)
	}

	// A drawn seed joins the flags, so that a child process and a replay use the same one.
	if !given(set, "seed") {
		j.Seed = rand.Uint64N(1e9)
		more = strings.TrimSpace(fmt.Sprint(more, " -seed ", j.Seed))
	}

	dir, _ := os.Getwd() // a test starts in its package's folder
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	if !strings.Contains(os.Getenv("GODEBUG"), peerLabels) {
		os.Setenv("GODEBUG", withDebug(peerLabels)) // the runtime follows it; t.Setenv refuses parallel tests
	}

	// Either need repeats this test in a child process, in which both are false.
	needsRuntime := j.Exact && !det.Exact
	needsChild := *isolate && os.Getenv(childVariable) == ""
	if needsRuntime || needsChild {
		j.testApart(t, dir, only, more)
		return
	}

	replay := fmt.Sprintf("go test -count=1 -run %s %s", quote(only), quote(dir))
	if more != "" {
		replay = flagsVariable + "=" + quote(more) + " " + replay
	}
	// Print it now, because a panic or a timeout discards a test's log.
	fmt.Printf("%s: seed %d; to replay: %s\n", t.Name(), j.Seed, replay)
	defer func() {
		t.Helper()
		if t.Failed() && !j.Exact {
			t.Logf("seed %d; to replay: %s\nif it depends on the order of goroutines, add -det to %s, and try -schedule 1, 2, …", j.Seed, replay, flagsVariable)
		}
	}()

	if Versions()[raceVersion] != "" {
		runtime.GOMAXPROCS(1) // timers of a bubble on two processors crash the race detector (golang/go#78156)
	}
	det.Seed(new(testing.T), j.Seed, j.schedule) // t may be parallel, which Seed refuses; it is alone in this process
	j.testHere(t)
}

// testHere runs the job in this process, where its script shares the test's variables.
func (j Job) testHere(t *testing.T) {
	t.Helper()
	g, result := newWatchdog(j), make(chan error, 1)
	show := &Progress{to: t.Output()}
	if j.evidence.wanted() {
		show.journal = j.testJournal(t)
	}

	var err error
	if f := g.run(t, func(ctx context.Context) { result <- j.test(ctx, g, show) }); f != nil {
		err = f
	}
	if len(result) > 0 {
		err = errors.Join(<-result, err)
	}
	if f, is := errors.AsType[*fault](err); is {
		t.Fatalf("%v\n%s", err, short(f.trace))
	} else if err != nil {
		t.Fatal(err)
	}
}

// testJournal opens a journal that ends with the test, in a folder that outlasts it.
func (j Job) testJournal(t *testing.T) *journal {
	t.Helper()
	journal, err := openJournal("", j.evidence.trace)
	if err != nil {
		t.Fatal("lab.Test:", err)
	}
	fmt.Printf("%s: its files are in %s\n", t.Name(), journal.dir)
	t.Cleanup(func() {
		if err := journal.close("the end of " + t.Name()); err != nil {
			t.Error(err)
		}
	})
	return journal
}

// test is the counterpart of run for a job without a parent process.
func (j Job) test(ctx context.Context, g *watchdog, show *Progress) error {
	r, closeNet, err := j.stage(nil, j.evidence.configure(sim.Config{Pulse: g.pulse, Panicked: g.panicked}, show.journal))
	if err != nil {
		return err
	}
	r.Logf = func(format string, args ...any) {
		show.note(stamp(r.Net.Age()) + fmt.Sprintf(format, args...))
	}
	result := make(chan error, 1)
	go func() { // a separate goroutine, because the script may call t.Fatal
		defer close(result)
		defer func() {
			if v := recover(); v != nil {
				g.panicked(v)
			}
		}()
		result <- j.play(ctx, g, r)
	}()
	err = errors.Join(<-result, shutDown(g, closeNet))
	j.evidence.logs.warn(r)
	j.linger()
	if det.Exact {
		r.Logf("hash %s", hashOf(r.Net))
	}
	return errors.Join(err, r.Measure.Err())
}

// testApart repeats a test in a child process; with -det, of a build with the patched runtime.
func (j Job) testApart(t *testing.T, dir, only, flags string) {
	t.Helper()
	binary, err := os.Executable()
	env := os.Environ()
	if j.Exact {
		binary, err = det.BuildTest(t.Context(), dir)
		env = det.Environ(env)
	}
	if err != nil {
		t.Fatal("lab.Test:", err)
	}
	said := &tail{pass: func(text string) { fmt.Fprintln(t.Output(), text) }}
	out := &lineWriter{line: said.line}
	cmd := exec.CommandContext(t.Context(), binary, "-test.v", "-test.run", only)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(env, flagsVariable+"="+flags, childVariable+"=1"), out, out
	err = cmd.Run()
	out.flush()
	c, crashed := readTrace(string(said.text))
	crashed = crashed && said.traced
	said.flush()
	if err != nil && crashed {
		t.Fatal(blame(c.what, []string{c.short}))
	} else if err != nil {
		t.Fatal("the child process failed:", err)
	}
}
