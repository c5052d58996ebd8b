package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sweep"
)

// experiment holds a sweep's settings and its result.
type experiment struct {
	sweep.Result
	base       Job
	seeds, out string
	batch      Batch
	shard      shard
	merge      bool // only the kept runs count, and none is made
}

// sweep runs every combination of some values with every seed.
func (c CLI) sweep(ctx context.Context, args []string) error {
	var e experiment
	set := flag.NewFlagSet("sweep", flag.ContinueOnError)
	set.Func("vary", "`name=a,b,…`: values of peers, net or a parameter; may be repeated, and the first is the charts' x axis", e.vary)
	set.Func("show", "`series` or series:statistic to show; may be repeated (default: p50 of the scenario's own series)", e.show)
	set.StringVar(&e.seeds, "seeds", "1..5", "run each combination once per seed in this `range`")
	set.StringVar(&e.out, "out", "", "write sweep.csv, sweep.svg and the runs' logs into this `folder`")
	set.StringVar(&e.batch.Keep, "keep", "", "`folder` that keeps finished runs, which are not repeated")
	set.Func("shard", "run only part `I/N`, counted from 0, into -keep; auto/N takes I from a Kubernetes Indexed Job or a Slurm array", e.shard.parse)
	set.BoolVar(&e.merge, "merge", false, "run nothing: sum up the runs in -keep, and name those that are missing")
	set.IntVar(&e.batch.AtOnce, "jobs", 1, "parallel runs")
	set.BoolVar(&e.batch.Force, "force", false, "run even if memory may run out")

	if err := c.parseJob(set, args, &e.base); err != nil {
		return err
	}
	if err := e.checkShards(set); err != nil {
		return err
	}
	jobs, err := e.plan(set)
	if err == nil {
		err = Outputs{Dir: e.out}.Check()
	}
	if err != nil {
		return err
	}
	e.batch.Logs = e.out
	if given(set, "shard") {
		return c.runShard(ctx, &e, jobs)
	}

	// plan lists the jobs seed by seed, so a job's index modulo the number of cells is its cell.
	var failed []error
	done := 0
	collect := func(i int, run report.Run, _ string) {
		done++
		cell := &e.Cells[i%len(e.Cells)]
		fmt.Fprintf(c.Errs, "%3d of %d  %s  %s\n", done, len(jobs), Line(run), strings.Join(cell.Values, " "))
		if run.Result != measure.Interrupted {
			shrink(&run)
			cell.Runs = append(cell.Runs, run.Run)
			failed = append(failed, Failure(run))
		}
	}
	if e.merge {
		err = c.mergeKept(jobs, e.batch.Keep, collect)
	} else {
		err = c.RunAll(ctx, jobs, e.batch, collect)
	}

	if done == 0 {
		return err
	}
	return errors.Join(append(failed, err, e.write(c.Out))...)
}

// vary parses one -vary flag, name=a,b,…, and adds it to the factors whose combinations the sweep runs.
func (e *experiment) vary(text string) error {
	name, list, _ := strings.Cut(text, "=")
	f := sweep.Factor{Name: name}
	for v := range strings.SplitSeq(list, ",") {
		v = strings.TrimSpace(v)
		if v == "" || slices.Contains(f.Values, v) {
			return errors.New("want a name and different values, such as degree=6,12")
		}
		f.Values = append(f.Values, v)
	}
	if slices.ContainsFunc(e.Factors, func(f sweep.Factor) bool { return f.Name == name }) {
		return fmt.Errorf("%s is varied twice", name)
	}
	params := append(e.base.Scenario.AllParams(), scenario.Param{Name: "peers", Doc: "size of the network (number)"}, scenario.Param{Name: "net", Doc: "simulated network"})
	var names []string
	for _, p := range params {
		names = append(names, p.Name)
		if p.Name == name {
			f.Doc = p.Doc
			e.Factors = append(e.Factors, f)
			return nil
		}
	}
	return fmt.Errorf("%s has no parameter %q; did you mean %s?", e.base.Scenario.Name, name, scenario.Nearest(name, names))
}

func (e *experiment) show(text string) error {
	for one := range strings.SplitSeq(text, ",") {
		q, err := sweep.ParseQuantity(one)
		if err != nil {
			return err
		}
		e.Quantities = append(e.Quantities, q)
	}
	return nil
}

// plan returns all runs, seed by seed, so that an interrupted sweep has some of every cell.
func (e *experiment) plan(set *flag.FlagSet) (jobs []Job, err error) {
	from, to, err := ParseRange("seeds", e.seeds)
	if err != nil {
		return nil, err
	}
	onlySeeds := len(e.Factors) == 0
	if onlySeeds {
		_ = e.vary(fmt.Sprint("peers=", e.base.Peers)) // every scenario has that
	}

	// Check the factors, and count the runs before creating any.
	runs := int(to-from) + 1
	e.Title = fmt.Sprintf("%s, seeds %s", e.base.Scenario.Name, e.seeds)
	for _, f := range e.Factors {
		_, also := e.base.Values[f.Name]
		byFlag := !onlySeeds && given(set, f.Name) && (f.Name == "peers" || f.Name == "net")
		if also || byFlag {
			return nil, Usagef("sweep: %s is both set and varied", f.Name)
		}
		runs *= len(f.Values)
		if runs > seedsMax {
			return nil, Usagef("sweep: more than %d runs; use fewer values or seeds", seedsMax)
		}
	}
	if given(set, "seed") || e.base.profile != "" {
		return nil, Usagef("sweep: -seed and -cpuprofile are for one run; use -seeds")
	}

	// The title names the settings that all runs share.
	if !slices.ContainsFunc(e.Factors, func(f sweep.Factor) bool { return f.Name == "peers" }) {
		e.Title += fmt.Sprint(", peers=", e.base.Peers)
	}
	for _, name := range slices.Sorted(maps.Keys(e.base.Values)) {
		e.Title += fmt.Sprintf(", %s=%s", name, e.base.Values[name])
	}

	e.Cells = sweep.Cells(e.Factors)
	for i := range runs {
		j := e.base
		j.Seed, j.Values = from+uint64(i/len(e.Cells)), maps.Clone(j.Values)
		for k, v := range e.Cells[i%len(e.Cells)].Values {
			switch name := e.Factors[k].Name; name {
			case "peers":
				if j.Peers, err = strconv.Atoi(v); err != nil {
					return nil, Usagef("-vary peers: %q is not a whole number", v)
				}
			case "net":
				j.Net = v
			default:
				j.Values[name] = v
			}
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}

// write saves the result, and then prints it, because a write to a closed pipe ends this process.
func (e *experiment) write(out io.Writer) error {
	errs := []error{e.Choose()}
	if e.out != "" {
		errs = append(errs, measure.WriteFile(filepath.Join(e.out, "sweep.csv"), e.WriteCSV), measure.WriteFile(filepath.Join(e.out, "sweep.svg"), e.WriteSVG))
	}
	return errors.Join(append(errs, e.WriteTable(out))...)
}
