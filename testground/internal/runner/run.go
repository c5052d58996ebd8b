package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/wiretap"
)

// Outputs say where a run is saved.
type Outputs struct {
	Dir    string // run.json, series.csv, trace.txt and the journal; none if empty
	report string // HTML; none if empty
	Force  bool   // skips the check of available memory
}

func (o *Outputs) Flags(set *flag.FlagSet) {
	set.StringVar(&o.Dir, "out", "", "save run.json, series.csv and log.txt in this `folder`")
	set.StringVar(&o.report, "report", "", "write an HTML report to this `file`")
	set.BoolVar(&o.Force, "force", false, "run even if memory may run out")
}

// Check verifies that the outputs are writable, so that a bad path fails before the run and not after it.
func (o Outputs) Check() error {
	if o.Dir != "" {
		if err := os.MkdirAll(o.Dir, 0o777); err != nil {
			return Usagef("-out: %w", err)
		}
	}
	if o.report != "" {
		if err := measure.WriteFile(o.report, func(io.Writer) error { return nil }); err != nil {
			return Usagef("-report: %w", err)
		}
	}
	return nil
}

// run is the command that runs a scenario: once, for a range of seeds or schedules, or several times with one seed to
// check that the results agree.
func (c CLI) run(ctx context.Context, args []string) error {
	var j Job
	var o Outputs
	var m many
	set := flag.NewFlagSet("run", flag.ContinueOnError)
	o.Flags(set)
	m.flags(set)
	if err := c.parseJob(set, args, &j); err != nil {
		return err
	}
	all, err := m.variants(j)
	switch {
	case err != nil:
		return err
	case len(all) == 0:
		return c.runOne(ctx, j, o)
	case m.times > 0:
		return c.runMany(ctx, all, o, m.jobs, c.same)
	default:
		return c.runMany(ctx, all, o, m.jobs, nil)
	}
}

// parseJob parses a scenario's name and a job's flags, along with the flags that set already has.
func (c CLI) parseJob(set *flag.FlagSet, args []string, j *Job) (err error) {
	if *j, err = c.findJob(set.Name(), args); err != nil {
		return err
	}
	j.flags(set)
	rest, err := c.Parse(set, args)
	switch {
	case errors.Is(err, flag.ErrHelp) && args[0] == j.Scenario.Name:
		fmt.Fprintf(c.Errs, "\nParameters of %s, for -set name=value:\n", j.Scenario.Name)
		writeParams(c.Errs, j.Scenario.AllParams())
	case err == nil && len(rest) > 1:
		err = Usagef("%s: unexpected %q", set.Name(), rest[1])
	}
	j.fewDaemons(set)
	return err
}

func writeParams(w io.Writer, params []scenario.Param) {
	for _, p := range params {
		fmt.Fprintf(w, "    %-12s %-8s %s\n", p.Name, p.Default, p.Doc)
	}
}

// given reports whether the command line has a flag.
func given(set *flag.FlagSet, name string) (is bool) {
	set.Visit(func(f *flag.Flag) { is = is || f.Name == name })
	return is
}

// runOne runs a job, saves it and prints its results.
func (c CLI) runOne(ctx context.Context, j Job, o Outputs) error {
	if err := errors.Join(j.Check(), o.Check()); err != nil {
		return err
	}
	if err := c.Admit(j, o, 1); err != nil {
		return err
	}

	c, remove, err := c.Prepared(ctx, j.Exact)
	defer remove()
	if err != nil {
		return err
	}

	if j.real {
		fmt.Fprintln(c.Errs, "running in real time: latencies include this machine's, and grow with its load")
	}
	j.folder = o.Dir
	run, trace := c.Supervised(ctx, j, c.progress(j))
	// Save before printing: a write to a closed pipe ends this process.
	kept := o.Keep(run, trace)

	fmt.Fprintf(c.Out, "%s, %d peers, seed %d: %.0f s simulated in %.1f s (%.1f×), %.1f CPU s, %.0f MB\n\n",
		run.Scenario, run.Peers, run.Seed, run.TimeS, run.WallS, run.TimeS/max(run.WallS, 0.001), run.CPUS, run.PeakMB)
	err = measure.WriteTable(c.Out, run.Measures)
	if run.Dropped > 0 {
		fmt.Fprintf(c.Out, "values left out, as NaN, infinite or beyond the first %d: %d\n", measure.ValuesMax, run.Dropped)
	}
	fmt.Fprintln(c.Out)
	err = errors.Join(err, run.Values.WriteBounds(c.Out), report.WriteBytes(c.Out, run))
	c.messages(run.Messages)
	if t := run.Traffic; t != nil && len(t.Uncounted) > 0 {
		fmt.Fprintln(c.Out, t.MessagesNote())
	}
	c.tellEvidence(j, run)
	c.tellMemory(j, run.PeakMB)
	if run.Exact && run.Hash != "" {
		fmt.Fprintln(c.Out, "\nhash", run.Hash)
	}
	return errors.Join(Failure(run), err, kept)
}

// tellEvidence names the files that the user has asked for.
func (c CLI) tellEvidence(j Job, run report.Run) {
	if j.evidence.wanted() {
		fmt.Fprint(c.Errs, files(run))
	}
}

// files has a line for each file of a run's journal.
func files(run report.Run) (text string) {
	if run.Log != "" {
		text += "log: " + run.Log + "\n"
	}
	if run.Timeline != "" {
		text += "trace for Perfetto: " + run.Timeline + "\n"
	}
	return text
}

// messages prints the message counts, one line per protocol.
func (c CLI) messages(all []wiretap.Count) {
	for i, m := range all {
		if i == 0 || m.Protocol != all[i-1].Protocol {
			fmt.Fprintf(c.Out, "\n%s:", m.Protocol)
		} else {
			fmt.Fprint(c.Out, ",")
		}
		fmt.Fprintf(c.Out, " %s %d", m.Type, m.Count)
	}
	if len(all) > 0 {
		fmt.Fprintln(c.Out)
	}
}

// Failure returns a run's error with the command that repeats it, or nil if the run passed.
func Failure(run report.Run) error {
	switch run.Result {
	case measure.Passed:
		return nil
	case measure.Interrupted:
		return errors.New("interrupted; the measurements so far are kept")
	case measure.Panicked:
		who := "a goroutine that belongs to no peer"
		if run.Peer != "" {
			who = run.Peer
		}
		return fmt.Errorf("%s, after %.0f s of simulated time: %s\n%s\n%sto repeat: %s", who, run.TimeS, run.Error, run.Trace, files(run), run.Command)
	default:
		return fmt.Errorf("%s\n%s%sto repeat: %s", run.Error, run.Trace, files(run), run.Command)
	}
}

// Keep saves a run, whatever its result.
func (o Outputs) Keep(run report.Run, trace string) error {
	var errs []error
	if o.Dir != "" {
		errs = append(errs, measure.Save(o.Dir, run.Run, run.Values))
		name := filepath.Join(o.Dir, "trace.txt")
		if run.Trace != "" {
			errs = append(errs, os.WriteFile(name, []byte(trace), 0o666))
		} else if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err) // an earlier run's trace could not be removed
		}
	}
	if o.report != "" {
		errs = append(errs, draw(o.report, run))
	}
	return errors.Join(errs...)
}

func draw(name string, runs ...report.Run) error {
	return measure.WriteFile(name, func(w io.Writer) error { return report.Write(w, runs...) })
}

// ParseRange parses a flag's value: a range such as 1..20, or one number.
func ParseRange(flag, text string) (from, to uint64, err error) {
	first, last, isRange := strings.Cut(text, "..")
	if !isRange {
		last = first
	}
	from, errFrom := strconv.ParseUint(first, 10, 64)
	to, errTo := strconv.ParseUint(last, 10, 64)
	switch {
	case errFrom != nil || errTo != nil:
		return 0, 0, Usagef("-%s: %q is not a range such as 1..20", flag, text)
	case to < from || to-from >= seedsMax:
		return 0, 0, Usagef("-%s: %s has %d of them, want 1 to %d", flag, text, int64(to-from)+1, seedsMax)
	}
	return from, to, nil
}

// seedsMax limits the runs of one command.
const seedsMax = 10_000
