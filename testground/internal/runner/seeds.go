package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// many holds the flags that repeat a job.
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

// variants returns the runs that -seeds, -schedules or -times ask for, or none for a single run.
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

	// At most one of the three flags is set, so at most one of these loops adds runs.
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

// runMany runs the variants, atOnce in parallel, and prints a line for each. The others go on when one fails. If all
// pass, a judge that is not nil compares them.
func (c CLI) runMany(ctx context.Context, all []variant, o Outputs, atOnce int, judge func([]report.Run) error) error {
	if err := o.Check(); err != nil {
		return err
	}

	jobs := make([]Job, len(all))
	for i, v := range all {
		jobs[i] = v.Job
		if o.Dir != "" {
			jobs[i].folder = filepath.Join(o.Dir, strings.ReplaceAll(v.label, " ", "-"))
		}
	}

	runs := make([]report.Run, len(all)) // without their values: there may be very many
	var shown []report.Run
	var failed []error
	made := 0
	err := c.RunAll(ctx, jobs, Batch{AtOnce: atOnce, Force: o.Force}, func(i int, run report.Run, trace string) {
		made++
		run.Label = all[i].label
		one := Outputs{Dir: jobs[i].folder}
		if err := errors.Join(Failure(run), one.Keep(run, trace)); err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", run.Label, err))
		}
		fmt.Fprintln(c.Out, Line(run))
		if o.report != "" {
			shown = choose(shown, run)
		}
		shrink(&run)
		runs[i] = run
	})

	// Runs finish in any order. Sorting by length first puts "seed 9" before "seed 10".
	if len(shown) > 0 {
		slices.SortFunc(shown, func(x, y report.Run) int {
			return cmp.Or(cmp.Compare(len(x.Label), len(y.Label)), strings.Compare(x.Label, y.Label))
		})
		err = errors.Join(err, measure.WriteFile(o.report, func(w io.Writer) error { return report.WriteSome(w, made, shown...) }))
		if made > report.RunsMax {
			fmt.Fprintln(c.Errs, report.Omitted(made))
		}
	}

	err = errors.Join(append(failed, err)...)
	if err == nil && judge != nil {
		return judge(runs)
	}
	return err
}

// choose adds a run to those for the report. If the report is full, a run that did not pass replaces one that did.
func choose(shown []report.Run, run report.Run) []report.Run {
	if len(shown) < report.RunsMax {
		return append(shown, run)
	}
	dull := slices.IndexFunc(shown, func(r report.Run) bool { return r.Result == measure.Passed })
	if dull >= 0 && run.Result != measure.Passed {
		shown[dull] = run
	}
	return shown
}

// Line summarizes a run in one line.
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
