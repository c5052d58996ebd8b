package bench

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	validationTitle = "## Validation"
	// realNet stands beside the names of the simulated networks, for daemons in namespaces.
	realNet = "real"
	// deviationMax is the share by which a time in the default network may differ from the real one.
	deviationMax = 0.3
	roughFactor  = 2
)

// validate runs each workload on real daemons and in the simulated networks, and shows the ratios of their times. It
// fails if a run does, or if the default network misses its goal.
func validate(ctx context.Context, c runner.CLI, args []string) error {
	v, err := parseValidation(c, args)
	if err != nil {
		return err
	}

	// Without namespaces the daemons would share a loopback, which has nothing in common with the modelled links.
	lab, err := netns.Open(netns.Options{Hosts: 1, Parallel: true})
	if err != nil {
		return fmt.Errorf("validate: %w; run it as root on Linux", err)
	}
	if err := lab.Close(); err != nil {
		return err
	}

	for _, net := range append([]string{realNet}, v.nets...) {
		if err := v.runOn(ctx, c, net); err != nil {
			return err
		}
	}

	text, missed := v.section()
	_, err = io.WriteString(c.Out, text)
	if v.out != "" {
		err = errors.Join(err, report.ReplaceSection(v.out, validationTitle, text))
	}
	return errors.Join(append(v.failed, missed, err)...)
}

// validation holds the settings and results of the validate command.
type validation struct {
	list               []workload
	nets               []string // the simulated ones
	seeds, out, daemon string
	from, to           uint64 // of the seeds
	short              bool
	batch              runner.Batch

	runs   map[pairing][]measure.Run // those that have passed
	failed []error
}

// pairing names a workload on a network.
type pairing struct{ workload, net string }

func parseValidation(c runner.CLI, args []string) (*validation, error) {
	v := &validation{runs: make(map[pairing][]measure.Run)}
	var only, nets string
	flags := flag.NewFlagSet("validate", flag.ContinueOnError)
	flags.StringVar(&v.seeds, "seeds", "", "`range` of seeds (default 1..3, or 1 if short)")
	flags.StringVar(&only, "only", "", "run only workloads with this `text` in their names")
	flags.StringVar(&nets, "nets", "cubic,mem,quic", "simulated `networks` to compare with the daemons")
	flags.StringVar(&v.out, "out", "", "write the section into this Markdown `file` too")
	flags.StringVar(&v.daemon, "daemon", "", "the daemon's executable `file` (default: built from this module)")
	flags.BoolVar(&v.short, "short", false, "one seed and the smallest sizes, without a goal")
	flags.StringVar(&v.batch.Keep, "keep", "", "`folder` that caches runs; cached runs are not repeated")
	flags.IntVar(&v.batch.AtOnce, "jobs", 1, "parallel runs; daemons that wait for a processor distort the real times")
	flags.BoolVar(&v.batch.Force, "force", false, "run even if memory may run out")
	err := c.ParseFlags(flags, args)
	if err != nil {
		return nil, err
	}

	v.list = slices.DeleteFunc(workloads(), func(w workload) bool { return !strings.Contains(w.name, only) })
	if len(v.list) == 0 {
		return nil, runner.Usagef("validate: no workload has %q in its name", only)
	}
	v.nets = strings.Fields(strings.ReplaceAll(nets, ",", " "))
	for _, net := range v.nets {
		if _, err := sim.MediumOf(net); err != nil {
			return nil, runner.Usagef("-nets: %w", err)
		}
	}

	if v.short {
		v.seeds = cmp.Or(v.seeds, "1")
	}
	v.seeds = cmp.Or(v.seeds, "1..3")
	v.from, v.to, err = runner.ParseRange("seeds", v.seeds)
	return v, err
}

// job returns the run of a workload on a network.
func (v *validation) job(w workload, net string, seed uint64) (runner.Job, error) {
	scene, err := scenario.Find(w.scenario)
	j := runner.Job{Scenario: scene, Peers: w.peers, Seed: seed, Values: w.values, Net: net}
	if v.short {
		j.Peers, j.Values = w.small.peers, with(w.values, w.small.values)
	}
	if net == realNet {
		j = j.OnDaemons(v.daemon)
	}
	return j, err
}

// runOn runs all workloads with all seeds on one network.
func (v *validation) runOn(ctx context.Context, c runner.CLI, net string) error {
	var jobs []runner.Job
	for seed := v.from; seed <= v.to; seed++ {
		for _, w := range v.list {
			j, err := v.job(w, net, seed)
			if err != nil {
				return err
			}
			jobs = append(jobs, j)
		}
	}

	return c.RunAll(ctx, jobs, v.batch, func(i int, run report.Run, _ string) {
		key := pairing{v.list[i%len(v.list)].name, net}
		fmt.Fprintf(c.Errs, "%-5s %-36s %s\n", net, key.workload, runner.Line(run))
		if err := runner.Failure(run); err != nil {
			v.failed = append(v.failed, err)
			return
		}
		v.runs[key] = append(v.runs[key], run.Run)
	})
}

// section returns the table in Markdown, and an error that names the rows in which the default network misses its goal.
func (v *validation) section() (text string, missed error) {
	t := report.NewTable("workload", "real, s:", "packets late, ms:")
	for _, net := range v.nets {
		t.Columns = append(t.Columns, net+" ÷ real:")
	}
	t.Columns = append(t.Columns, "modelled roughly")

	lateness := metric{series: "packets_late_mean_s", figure: most, scale: 1e3}
	for _, w := range v.list {
		daemons := v.runs[pairing{w.name, realNet}]
		cells := []string{w.name, spread(figures(daemons, w.time)), spread(figures(daemons, lateness))}
		for _, net := range v.nets {
			cell, err := v.ratio(w, net)
			cells = append(cells, cell)
			missed = errors.Join(missed, err)
		}
		t.Add(append(cells, w.rough)...)
	}

	command := "go run ./testground validate -seeds " + v.seeds
	if v.short {
		command += " -short"
	}
	text = fmt.Sprintf("%s\n\nMedians of the seeds, and the worst in brackets: `%s`\n%s", validationTitle, command, t)
	return text + report.Failures("Failed:", v.failed...), missed
}

// ratio returns the cell that compares a simulated network with the daemons, and an error if it misses a goal.
func (v *validation) ratio(w workload, net string) (cell string, missed error) {
	simulated := figures(v.runs[pairing{w.name, net}], w.time)
	measured := figures(v.runs[pairing{w.name, realNet}], w.time)
	if len(simulated) == 0 || len(measured) == 0 {
		return "–", fmt.Errorf("validate %q: no times to compare %s with the daemons", w.name, net)
	}

	ratio := median(simulated) / median(measured)
	if math.Abs(ratio-1) <= deviationMax {
		return fmt.Sprintf("%.2f", ratio), nil
	}
	switch {
	case net != sim.DefaultMedium || v.short:
	case w.rough == "":
		missed = fmt.Errorf("validate %q: %s takes %.2f times the real time, want it within %.0f %%", w.name, net, ratio, 100*deviationMax)
	case max(ratio, 1/ratio) > roughFactor:
		missed = fmt.Errorf("validate %q: %s takes %.2f times the real time, want it within a factor of %d", w.name, net, ratio, roughFactor)
	}
	return fmt.Sprintf("**%.2f**", ratio), missed
}
