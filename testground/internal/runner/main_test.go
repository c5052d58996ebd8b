package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// brokenCommand is childCommand with the scenarios of this file.
const brokenCommand = "broken-child"

// TestMain is also the process of a run.
func TestMain(m *testing.M) {
	// Timers of a bubble that fire on two processors at once crash the race detector
	// (golang/go#78156): this holds for the runs that tests start too.
	os.Setenv("GOMAXPROCS", "1")
	if len(os.Args) < 3 {
		os.Exit(runTidily(m))
	}
	switch os.Args[1] {
	case ChildCommand:
		Main()
	case brokenCommand:
		name := os.Args[2]
		os.Args = os.Args[:1]
		testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{
			Name: "broken", F: func(t *testing.T) {
				j := broken(name)
				defer dumpOnQuit(os.Stderr)()
				os.Exit(j.guarded(t, &eventWriter{to: os.Stdout}, os.Stderr))
			},
		}}, nil, nil)
	default:
		os.Exit(runTidily(m))
	}
}

// runTidily runs the tests, and removes the logs that their failed runs leave.
func runTidily(m *testing.M) int {
	dir := must.Get(os.MkdirTemp("", ""))
	defer os.RemoveAll(dir)
	os.Setenv("TMPDIR", dir)
	return m.Run()
}

// broken is a job that ends in one of the ways in which none should.
func broken(name string) Job {
	ways := map[string]func(context.Context, *scenario.Run) error{
		"panics":  panics,
		"leaks":   leaks,
		"forever": func(context.Context, *scenario.Run) error { time.Sleep(1000 * time.Hour); return nil },
		"killed": func(_ context.Context, r *scenario.Run) error {
			r.Measure.Add("value_s", 0, 0, 1)
			self, err := os.FindProcess(os.Getpid())
			if err != nil {
				return err
			}
			return self.Kill()
		},
		"preempted": func(context.Context, *scenario.Run) error {
			must.Do(must.Get(os.FindProcess(os.Getpid())).Signal(syscall.SIGTERM))
			for { // until the signal arrives
				runtime.Gosched()
			}
		},
		"spins": func(_ context.Context, r *scenario.Run) error {
			r.Measure.Add("value_s", 0, 0, 1)
			r.Logf("spinning")
			for {
				_ = len(name)
			}
		},
		"noisy": func(_ context.Context, r *scenario.Run) error {
			fmt.Println("v not a value")
			fmt.Println("{not an event")
			fmt.Fprintln(os.Stderr, "a warning")
			fmt.Print("v 1 2 3 forged\n", `{"msg":"a log"}`, "\nno newline")
			r.Measure.Add("line\nbreak", 0, 0, 1)
			return nil
		},
		"loud": func(ctx context.Context, r *scenario.Run) error {
			dots := strings.Repeat(".", traceMax+1)
			fmt.Print(dots)
			fmt.Fprint(os.Stderr, "panic: only a log\n", dots)
			r.Measure.Add("value_s", 0, 0, 1)
			return errors.Join(r.Populate(), sim.Each(ctx, r.Net.Peers()[1:2], func(context.Context, *sim.Peer) error { panic("at last") }))
		},
		"infinite": func(_ context.Context, r *scenario.Run) error {
			r.Measure.Add("ratio", 0, 4, math.Inf(1))
			return nil
		},
		"fails": func(_ context.Context, r *scenario.Run) error {
			r.Measure.Add("value_s", 0, 0, 1)
			return errors.New("one byte is lost")
		},
	}
	return Job{
		Scenario: scenario.Scenario{Name: name, Peers: 5, TimeMax: time.Hour, Run: ways[name]},
		Peers:    5, Seed: 1, Values: map[string]string{},
	}
}

// ownSeries leaves out the samples that every run takes.
func ownSeries(values *measure.Recorder) []string {
	return slices.DeleteFunc(values.Names(), func(name string) bool {
		return measure.OfSimulator(name)
	})
}

// panics does so in a goroutine that peer 3's node has started.
func panics(ctx context.Context, r *scenario.Run) error {
	if err := r.Populate(); err != nil {
		return err
	}
	peers := r.Net.Peers()
	r.Net.Warm(peers)
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	if err := r.Net.Connect(ctx, r.Net.Regular(peers, 4)); err != nil {
		return err
	}
	var from *gossip.Topic
	for i, p := range peers {
		var topic *gossip.Topic
		var err error
		p.Do(ctx, func(context.Context) { // what gossips begins with the first topic
			topic, err = p.Node().Gossip().Join("news", func(context.Context, gossip.Message) gossip.Verdict {
				if i == 3 {
					go func() { panic("wrong on purpose") }() // gossip would recover from the validator's own
				}
				return gossip.Accept
			})
		})
		if err != nil {
			return err
		}
		if _, err := topic.Subscribe(); err != nil {
			return err
		}
		from = topic
	}
	time.Sleep(20 * time.Second)
	r.Measure.Add("value_s", r.Net.Age(), 0, 1)
	if err := from.Publish(ctx, []byte("hello")); err != nil {
		return err
	}
	time.Sleep(time.Minute)
	return nil
}

func leaks(ctx context.Context, r *scenario.Run) error {
	if err := r.Populate(); err != nil {
		return err
	}
	return sim.Each(ctx, r.Net.Peers()[2:3], func(context.Context, *sim.Peer) error {
		go func() { select {} }()
		return nil
	})
}

// console is a cli and what it has said.
type console struct {
	CLI
	out, errs bytes.Buffer
}

func newConsole(t *testing.T, command string) *console {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := new(console)
	c.CLI = CLI{Out: &c.out, Errs: &c.errs, Child: []string{self, command}, Stall: time.Minute}
	return c
}

func (c *console) do(t *testing.T, want int, args ...string) {
	t.Helper()
	c.out.Reset()
	c.errs.Reset()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if got := c.Do(ctx, args); got != want {
		t.Fatalf("%v: exit code %d, want %d\n%s\n%s", args, got, want, c.out.String(), c.errs.String())
	}
}

func (c *console) says(t *testing.T, all ...string) {
	t.Helper()
	for _, want := range all {
		if text := c.out.String() + c.errs.String(); !strings.Contains(text, want) {
			t.Errorf("it does not say %q:\n%s", want, text)
		}
	}
}

// TestBroken: whatever ends a run, what was measured is there, and it is told what
// has ended it.
func TestBroken(t *testing.T) {
	for _, b := range []struct {
		name, result, errorHas, peer string
		values                       int
	}{
		{"panics", measure.Panicked, "wrong on purpose", "peer 3", 1},
		{"leaks", measure.Panicked, "bubble", "peer 2", 0},
		{"forever", measure.Failed, "is still running", "", 0},
		{"killed", measure.Failed, "was killed", "", 1},
		{"fails", measure.Failed, "one byte is lost", "", 1},
		{"loud", measure.Panicked, "at last", "peer 1", 1},
		{"infinite", measure.Failed, "ratio has the value +Inf from peer 4", "", 0},
		{"noisy", measure.Passed, "", "", 1},
	} {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			c := newConsole(t, brokenCommand)
			j := broken(b.name)
			run, trace := c.Supervised(t.Context(), j, c.progress(j))
			if run.Result != b.result || !strings.Contains(run.Error, b.errorHas) || run.Peer != b.peer {
				t.Errorf("got %s, %q, %q; want %s, %q, %q\n%s", run.Result, run.Error, run.Peer, b.result, b.errorHas, b.peer, trace)
			}
			if own := ownSeries(run.Values); len(own) != b.values {
				t.Errorf("%v are kept, want %d series", own, b.values)
			}
			if traced := run.Result == measure.Panicked || b.name == "forever"; traced != (run.Trace != "") || len(strings.Split(run.Trace, "\n")) > shortLinesMax+2 {
				t.Errorf("the trace is %q", run.Trace)
			}
			if run.PeakMB < 5 || run.WallS <= 0 {
				t.Errorf("it took %v MB, %v s", run.PeakMB, run.WallS)
			}
			dir := t.TempDir()
			o := Outputs{Dir: dir, report: filepath.Join(dir, "page.html")}
			if err := o.Keep(run, trace); err != nil {
				t.Fatal(err)
			}
			again, values, err := measure.Load(dir)
			if err != nil || again.Result != run.Result || len(ownSeries(values)) != b.values {
				t.Errorf("loaded %+v, %v", again, err)
			}
			page, err := os.ReadFile(o.report)
			if err != nil || !strings.Contains(string(page), run.Result) {
				t.Errorf("the page does not say %s: %v", run.Result, err)
			}
			if Failure(run) == nil != (b.result == measure.Passed) {
				t.Errorf("it fails with %v", Failure(run))
			}
			if b.name == "noisy" {
				c.says(t, "v not a value", "{not an event", "a warning", "forged", "a log", "no newline")
			}
		})
	}
}

// spun interrupts a run once it has said something.
type spun struct {
	bytes.Buffer
	cancel context.CancelFunc
}

func (s *spun) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("spinning")) {
		s.cancel()
	}
	return s.Buffer.Write(b)
}

// TestInterrupt: even a run that does nothing but compute ends when told, with what
// it has measured.
func TestInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := newConsole(t, brokenCommand)
	j := broken("spins")
	run, _ := c.Supervised(ctx, j, &Progress{to: &spun{cancel: cancel}})
	if run.Result != measure.Interrupted || len(run.Values.Names()) != 1 {
		t.Errorf("got %s, %q, %v", run.Result, run.Error, run.Values.Names())
	}
	if code := c.exit(ctx, Failure(run)); code != exitInterrupted {
		t.Errorf("exit code %d", code)
	}
}

// TestStall: where the network's time stands still, the run is ended, and says what
// it was doing.
func TestStall(t *testing.T) {
	c := newConsole(t, brokenCommand)
	c.Stall = 500 * time.Millisecond // and once more
	run, trace := c.Supervised(t.Context(), broken("spins"), &Progress{})
	if run.Result != measure.Failed || !strings.Contains(run.Error, "stands still, for 500ms") || !strings.HasPrefix(run.Trace, "goroutine ") || !strings.Contains(run.Trace, ".broken.func") {
		t.Errorf("got %s, %q\n%s", run.Result, run.Error, trace)
	}
	if len(run.Values.Names()) != 1 {
		t.Errorf("%v is kept", run.Values.Names())
	}
}
