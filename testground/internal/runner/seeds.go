package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// many says which runs of one job are made.
type many struct {
	seeds     string // a range
	schedules string // a range
	times     int
	jobs      int // at once
}

func (m *many) flags(set *flag.FlagSet) {
	set.StringVar(&m.seeds, "seeds", "", "run once per seed in this `range`, such as 1..20")
	set.StringVar(&m.schedules, "schedules", "", "with -det: run one network once per schedule in this `range`, such as 1..20")
	set.IntVar(&m.times, "times", 0, "`number` of runs with the same seed, which are compared; deterministic runs must be identical")
	set.IntVar(&m.jobs, "jobs", 1, "parallel runs of -seeds, -schedules or -times")
}

// variant is one run of several.
type variant struct {
	Job
	label string // "seed 4"
}

// variants are the runs to make of a job; none if it is one run.
func (m many) variants(j Job) ([]variant, error) {
	asked := 0
	for _, is := range []bool{m.seeds != "", m.schedules != "", m.times != 0} {
		if is {
			asked++
		}
	}
	var all []variant
	add := func(label string, i uint64, j Job) { all = append(all, variant{j, fmt.Sprint(label, " ", i)}) }
	switch {
	case asked > 1:
		return nil, Usagef("-seeds, -schedules and -times: use only one of them")
	case m.jobs < 1:
		return nil, Usagef("-jobs: %d, want at least 1", m.jobs)
	case m.times < 0 || m.times == 1 || m.times > seedsMax:
		return nil, Usagef("-times: %d, want 2 to %d", m.times, seedsMax)
	case m.schedules != "" && !j.Exact:
		return nil, Usagef("-schedules needs -det")
	}
	for i := range uint64(m.times) {
		add("run", i+1, j)
	}
	for flag, text := range map[string]string{"seeds": m.seeds, "schedules": m.schedules} {
		if text == "" {
			continue
		}
		from, to, err := ParseRange(flag, text)
		if err != nil {
			return nil, err
		}
		for i := from; i-from <= to-from; i++ {
			one := j
			if flag == "seeds" {
				one.Seed = i
			} else {
				one.schedule = i
			}
			add(flag[:len(flag)-1], i, one)
		}
	}
	return all, nil
}

// runMany makes several runs, jobs at once, and tells each in one line. The others go
// on when one fails.
func (c CLI) runMany(ctx context.Context, all []variant, o Outputs, jobs int, judge func([]report.Run) error) error {
	if err := errors.Join(all[0].Check(), o.Check()); err != nil {
		return err
	}
	jobs = min(jobs, len(all))
	if err := c.Admit(all[0].Job, o, jobs); err != nil {
		return err
	}
	c, remove, err := c.Prepared(ctx, all[0].Exact)
	if err != nil {
		c.notExact(err)
	}
	defer remove()
	b := batch{variants: make(chan variant)}
	var tasks sync.WaitGroup
	for range jobs {
		tasks.Go(func() {
			for v := range b.variants {
				b.one(ctx, c, v, o)
			}
		})
	}
	for _, v := range all {
		if ctx.Err() != nil {
			break
		}
		select {
		case b.variants <- v:
		case <-ctx.Done():
		}
	}
	close(b.variants)
	tasks.Wait()
	return b.end(o, len(all), judge)
}

// batch is what several runs have in common.
type batch struct {
	variants chan variant

	mu     sync.Mutex   // guards the following
	runs   []report.Run // for the page
	done   []report.Run // all, in short
	failed []error
}

func (b *batch) one(ctx context.Context, c CLI, v variant, o Outputs) {
	run, trace := c.Supervised(ctx, v.Job, &Progress{})
	run.Label = v.label
	one := Outputs{}
	if o.Dir != "" {
		one.Dir = filepath.Join(o.Dir, strings.ReplaceAll(v.label, " ", "-"))
	}
	err := errors.Join(Failure(run), one.Keep(run, trace))
	b.mu.Lock()
	defer b.mu.Unlock()
	fmt.Fprintln(c.Out, Line(run))
	if err != nil {
		b.failed = append(b.failed, fmt.Errorf("%s: %w", v.label, err))
	}
	if o.report != "" {
		b.show(run)
	}
	run.Values, run.Graphs = nil, nil // there may be very many runs
	b.done = append(b.done, run)
}

// show takes a run for the page. There is not room for all; those that did not pass
// go first.
func (b *batch) show(run report.Run) {
	if len(b.runs) < report.RunsMax {
		b.runs = append(b.runs, run)
		return
	}
	dull := slices.IndexFunc(b.runs, func(r report.Run) bool { return r.Result == measure.Passed })
	if dull >= 0 && run.Result != measure.Passed {
		b.runs[dull] = run
	}
}

// end draws the page, has the runs judged if all have passed, and sums up.
func (b *batch) end(o Outputs, all int, judge func([]report.Run) error) error {
	errs := b.failed
	order := func(x, y report.Run) int {
		return cmp.Or(cmp.Compare(x.Seed, y.Seed), cmp.Compare(x.Schedule, y.Schedule), cmp.Compare(len(x.Label), len(y.Label)), strings.Compare(x.Label, y.Label))
	}
	slices.SortFunc(b.runs, order)
	slices.SortFunc(b.done, order)
	if o.report != "" && len(b.runs) > 0 {
		errs = append(errs, draw(o.report, b.runs...))
	}
	switch {
	case len(b.done) < all:
		errs = append(errs, fmt.Errorf("%d of %d runs finished", len(b.done), all))
	case len(b.failed) == 0 && judge != nil:
		errs = append(errs, judge(b.done))
	}
	return errors.Join(errs...)
}

// Line is a run in one line.
func Line(run report.Run) string {
	text := fmt.Sprintf("%-16s %4d peers  seed %-20d %8.0f s in %6.1f s  %5.0f MB  %s",
		run.Scenario, run.Peers, run.Seed, run.TimeS, run.WallS, run.PeakMB, run.Result)
	if run.Schedule != 0 {
		text += fmt.Sprintf("  schedule %d", run.Schedule)
	}
	if run.Result != measure.Passed && run.Peer != "" {
		text += " (" + run.Peer + ")"
	}
	return text
}
