package runner

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// replay repeats a saved run.
func (c CLI) replay(ctx context.Context, args []string) error {
	var o Outputs
	var wanted evidence
	set := flag.NewFlagSet("replay", flag.ContinueOnError)
	o.Flags(set)
	wanted.flags(set)
	rest, err := c.Parse(set, args)
	switch {
	case err != nil:
		return err
	case len(rest) != 1:
		return Usagef("replay: want one run: its folder, or its run.json")
	}
	run, _, err := measure.LoadRun(rest[0])
	if err != nil {
		return usageError{err}
	}
	j, err := c.jobOf(run)
	if err != nil {
		return Usagef("replay %s: %w", rest[0], err)
	}
	if given(set, "logs") {
		j.evidence.logs = wanted.logs
	}
	if given(set, "trace") {
		j.evidence.trace = wanted.trace
	}

	fmt.Fprintln(c.Errs, j)
	c.tellChanges(run, j)
	return c.runOne(ctx, j, o)
}

// tellChanges names all that may keep a job from repeating a saved run.
func (c CLI) tellChanges(run measure.Run, j Job) {
	if run.Model != j.model() {
		fmt.Fprintf(c.Errs, "the model of -net %s was revision %d and is now %d, so the figures will differ\n", j.medium(), run.Model, j.model())
	}
	if j.Exact && (run.Logs != j.evidence.logs.text || run.Traced != j.evidence.trace) {
		fmt.Fprintln(c.Errs, "-logs or -trace differs from the saved run, and so will the order of goroutines")
	}

	params := j.params()
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if _, saved := run.Params[name]; !saved {
			fmt.Fprintf(c.Errs, "the parameter %s was not saved, and is now %q\n", name, params[name])
		}
	}

	now := c.versions(j)
	either := maps.Clone(now)
	maps.Copy(either, run.Versions)
	for _, name := range slices.Sorted(maps.Keys(either)) {
		if was := run.Versions[name]; now[name] != was && name != buildVersion {
			fmt.Fprintf(c.Errs, "%s was %q and is now %q\n", name, was, now[name])
		}
	}
}

// compare shows saved runs side by side.
func (c CLI) compare(_ context.Context, args []string) error {
	var page string
	set := flag.NewFlagSet("compare", flag.ContinueOnError)
	set.StringVar(&page, "report", "", "write an HTML report to this `file`")
	paths, err := c.Parse(set, args)
	switch {
	case err != nil:
		return err
	case len(paths) < 2 || len(paths) > report.RunsMax:
		return Usagef("compare: %d runs, want 2 to %d: folders, or their run.json", len(paths), report.RunsMax)
	}
	var runs []report.Run
	labels := labelsOf(paths)
	for i, path := range paths {
		run, values, err := measure.Load(path)
		if err != nil {
			return usageError{err}
		}
		runs = append(runs, report.Run{Run: run, Label: labels[i], Values: values})
		fmt.Fprintf(c.Out, "%s: %s, %d peers, seed %d, %s: %.0f s simulated in %.1f s, %.1f CPU s, %.0f MB\n",
			labels[i], run.Scenario, run.Peers, run.Seed, run.Result, run.TimeS, run.WallS, run.CPUS, run.PeakMB)
		if net, first := cmp.Or(run.Net, sim.NameMem), cmp.Or(runs[0].Net, sim.NameMem); net != first {
			fmt.Fprintf(c.Errs, "warning: %s ran on -net %s, and %s on -net %s\n", labels[i], net, labels[0], first)
		} else if run.Model != runs[0].Model {
			fmt.Fprintf(c.Errs, "warning: %s and %s ran on different models of the network\n", labels[i], labels[0])
		}
	}
	fmt.Fprintln(c.Out)
	if err := report.WriteComparison(c.Out, runs...); err != nil {
		return err
	}
	if err := report.WriteBytes(c.Out, runs...); err != nil {
		return err
	}
	if page != "" {
		return draw(page, runs...)
	}
	return nil
}

// labelsOf names runs by their folders, or by letters if those names are ambiguous.
func labelsOf(paths []string) []string {
	labels := make([]string, len(paths))
	seen := make(map[string]bool)
	for i, path := range paths {
		path = strings.TrimSuffix(filepath.Clean(path), string(filepath.Separator)+measure.RunFile)
		labels[i] = filepath.Base(path)
		if base := labels[i]; seen[base] || base == "." || base == measure.RunFile {
			for k := range labels {
				labels[k] = string(rune('A' + k))
			}
			return labels
		}
		seen[labels[i]] = true
	}
	return labels
}
