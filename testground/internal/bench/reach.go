package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
)

// traversal transfers files from one home to another, through routers of all kinds, and shows how long users wait.
func traversal(ctx context.Context, c runner.CLI, args []string) (err error) {
	t, err := parseReach(c, args)
	if err != nil {
		return err
	}
	t.bench.Dir, err = os.MkdirTemp("", "testground-reach-")
	if err != nil {
		return fmt.Errorf("make a folder for daemons: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(t.bench.Dir)) }()
	if t.runs > 0 {
		if err := t.prepare(ctx); err != nil {
			return err
		}
	}
	if t.bench.Internet != nil {
		defer func() { err = errors.Join(err, t.bench.Internet.Close()) }()
	}
	t.all(ctx, c)
	return t.end(c.Out)
}

// sheet is one table of the reach command.
type sheet struct {
	name, title string
	cases       []reachCase
	runs, jobs  int // defaults of the flags
	rtt         time.Duration
	internet    bool // the rows need a reach.Internet
	tell        func(reachCase, reach.Result) string
	section     func(*reachSuite) string
}

func sheets() []sheet {
	return []sheet{
		{name: "exchanges", title: reachTitle, cases: reachCases(), runs: 3, jobs: 1, rtt: reachRTT, tell: reachCase.tell, section: (*reachSuite).section},
		eventSheet(), newcomerSheet(),
	}
}

// reachSuite holds the settings and results of the reach command.
type reachSuite struct {
	sheet
	only      string
	out, keep string // keep is a folder of results; empty: none
	older     bool   // -before has given a binary
	bench     reach.Bench

	building sync.Mutex // guards bench.Binaries

	mu      sync.Mutex                // guards the following
	results map[string][]reach.Result // by reachCase and program
	failed  []error
}

// before is the program of the column that -before adds.
const before = "before"

const (
	reachRTT  = 40 * time.Millisecond
	reachUp   = 50_000_000 // bits per second
	reachDown = 100_000_000

	keptMax = 20 // runs of a row that are shown
)

func parseReach(c runner.CLI, args []string) (*reachSuite, error) {
	t := &reachSuite{results: make(map[string][]reach.Result)}
	flags := flag.NewFlagSet("reach", flag.ContinueOnError)
	table := flags.String("table", "exchanges", "`name` of the table: exchanges, events or newcomers")
	runs := flags.Int("runs", 0, "`number` of runs per row (default: 3 exchanges, 1 event, 20 newcomers); 0 only shows the cached ones")
	jobs := flags.Int("jobs", 0, "`number` of parallel runs (default: 18 for events, otherwise 1)")
	flags.StringVar(&t.only, "only", "", "run only rows whose names match this `regexp`")
	flags.StringVar(&t.out, "out", "", "write the section into this Markdown `file`")
	flags.StringVar(&t.keep, "keep", "", "`folder` that caches runs; cached runs are not repeated")
	ours := flags.String("daemon", "", "p2pnode `file` (default: build it); for newcomers, a build of reach.BuildStandIn")
	older := flags.String("before", "", "older p2pnode `file`, for a further column of the events")
	kubo := flags.String("kubo", "", "Kubo `file` (default: build it); none: without Kubo")
	err := c.ParseFlags(flags, args)
	if err != nil {
		return nil, err
	}

	// The table supplies the defaults. An explicit -runs 0 has a meaning, so Visit must tell it from an absent flag.
	all := sheets()
	i := slices.IndexFunc(all, func(s sheet) bool { return s.name == *table })
	if i < 0 {
		return nil, runner.Usagef("-table: %q, want exchanges, events or newcomers", *table)
	}
	t.sheet = all[i]
	flags.Visit(func(f *flag.Flag) {
		if f.Name == "runs" {
			t.runs = *runs
		}
	})
	t.jobs, t.older = max(1, cmp.Or(*jobs, t.jobs)), *older != ""
	t.bench = reach.Bench{
		Binaries: map[string]string{reach.Ours: *ours, reach.StandIn: *ours, reach.Kubo: *kubo, before: *older},
		RTT:      t.rtt, Up: reachUp, Down: reachDown, Parallel: t.jobs > 1,
	}

	only, err := regexp.Compile(t.only)
	if err != nil {
		return nil, runner.Usagef("-only: %w", err)
	}
	t.cases = slices.DeleteFunc(t.cases, func(l reachCase) bool {
		lacksKubo := l.mixed && *kubo == "none"
		return lacksKubo || !only.MatchString(l.name)
	})
	for i := range t.cases {
		t.cases[i].alone = t.cases[i].alone || *kubo == "none"
	}

	switch {
	case len(t.cases) == 0:
		return nil, runner.Usagef("reach: no row has %q in its name", t.only)
	case t.runs < 0, t.runs == 0 && t.keep == "":
		return nil, runner.Usagef("-runs: %d, want at least 1, or 0 with -keep", t.runs)
	}
	return t, runner.MakeCache(t.keep)
}

// prepare starts the network that the rows share, if they do.
func (t *reachSuite) prepare(ctx context.Context) error {
	if !t.internet {
		return nil
	}
	b, err := t.built(ctx, reach.StandIn, reach.Kubo)
	if err == nil {
		t.bench.Internet, err = b.OpenInternet(ctx, t.jobs)
	}
	return err
}

// all makes all runs, t.jobs at a time.
func (t *reachSuite) all(ctx context.Context, c runner.CLI) {
	var runs errgroup.Group
	runs.SetLimit(t.jobs)
	for n := range cmp.Or(t.runs, keptMax) {
		for _, l := range t.cases {
			programs := l.programs()
			if l.event != nil && t.older {
				programs = append(programs, before)
			}
			for _, program := range programs {
				if ctx.Err() == nil && (n == 0 || !l.once) {
					runs.Go(func() error { t.one(ctx, c, l, program, n+1); return nil })
				}
			}
		}
	}
	_ = runs.Wait() // errors are in t.failed
}

// one makes a run, unless it is cached.
func (t *reachSuite) one(ctx context.Context, c runner.CLI, l reachCase, program string, n int) {
	name := fmt.Sprintf("%s, %s, %d", l.name, program, n)
	file := filepath.Join(t.keep, strings.ReplaceAll(name, "→", "to")+".json")
	var r reach.Result
	err := errors.New("no cached run")
	if t.keep != "" {
		err = readJSON(file, &r)
	}
	if err != nil {
		if t.runs == 0 {
			return
		}
		r, err = t.run(ctx, l, program)
		if err == nil && t.keep != "" {
			err = measure.WriteFile(file, func(w io.Writer) error { return json.NewEncoder(w).Encode(r) })
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		t.failed = append(t.failed, fmt.Errorf("%s: %w", name, err))
		fmt.Fprintf(c.Errs, "%s: %v\n", name, err)
	default:
		t.results[l.name+program] = append(t.results[l.name+program], r)
		fmt.Fprintf(c.Errs, "%s: %s\n", name, t.tell(l, r))
	}
}

func readJSON(file string, to any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

func (t *reachSuite) run(ctx context.Context, l reachCase, program string) (reach.Result, error) {
	needed := []string{program}
	switch {
	case t.internet:
		needed = nil // see prepare
	case l.mixed:
		needed = append(needed, reach.Kubo)
	}
	b, err := t.built(ctx, needed...)
	if err != nil {
		return reach.Result{}, err
	}
	if program == before {
		b.Binaries[reach.Ours], program = b.Binaries[before], reach.Ours
	}
	return l.trial(program).Run(ctx, b)
}

// built builds the programs that are still missing, and returns a copy of the bench.
func (t *reachSuite) built(ctx context.Context, programs ...string) (b reach.Bench, err error) {
	build := map[string]func(ctx context.Context, dir string) (string, error){
		reach.Ours: process.Build, reach.Kubo: external.BuildKubo, reach.StandIn: reach.BuildStandIn,
	}
	t.building.Lock()
	defer t.building.Unlock()
	for _, p := range programs {
		if t.bench.Binaries[p] != "" {
			continue
		}
		binary, err := build[p](ctx, t.bench.Dir)
		if err != nil {
			return b, err
		}
		t.bench.Binaries[p] = binary
	}
	b = t.bench
	b.Binaries = maps.Clone(b.Binaries)
	return b, nil
}

// end shows the table, and fails if a run of ours could not be made.
func (t *reachSuite) end(out io.Writer) error {
	text := t.sheet.section(t)
	if _, err := io.WriteString(out, text); err != nil {
		return err
	}
	if t.out != "" {
		t.failed = append(t.failed, report.ReplaceSection(t.out, t.title, text))
	}
	return errors.Join(t.failed...)
}
