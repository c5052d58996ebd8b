package bench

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
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// attacks runs all attacks, and reports for each criterion whether it holds. A short run has one seed, smaller
// networks, and no other software.
func attacks(ctx context.Context, c runner.CLI, args []string) error {
	s, err := parseAttacks(c, args)
	if err != nil {
		return err
	}
	plan, err := s.plan()
	if err != nil {
		return err
	}
	largest := slices.MaxFunc(plan, func(a, b runner.Job) int { return cmp.Compare(a.EstimateMB(), b.EstimateMB()) })
	if err := c.Admit(largest, runner.Outputs{Force: s.force}, s.jobs); err != nil {
		return err
	}
	var runs errgroup.Group
	runs.SetLimit(max(1, s.jobs))
	for _, j := range plan {
		if ctx.Err() == nil {
			runs.Go(func() error { s.one(ctx, c, j, len(plan)); return nil })
		}
	}
	_ = runs.Wait() // errors are in s.failed
	return s.end(c.Out)
}

// attackSuite holds the settings and results of the attacks command.
type attackSuite struct {
	list            []attack
	from, to        uint64 // of the seeds
	short, force    bool
	rivals          bool
	jobs            int
	net             string
	seeds, out, dir string // dir keeps runs; empty: none

	mu     sync.Mutex             // guards the following
	ran    map[string]measure.Run // the passed runs, by their commands
	failed []error
	done   int
}

func parseAttacks(c runner.CLI, args []string) (*attackSuite, error) {
	s := &attackSuite{ran: make(map[string]measure.Run)}
	var only string
	flags := flag.NewFlagSet("attacks", flag.ContinueOnError)
	flags.StringVar(&s.seeds, "seeds", "", "`range` of seeds; each client runs once per seed (default 1..5, or 1 if short)")
	flags.StringVar(&only, "only", "", "run only attacks with this `text` in their names")
	flags.StringVar(&s.out, "out", "", "write the section into this Markdown `file`")
	flags.StringVar(&s.dir, "keep", "", "`folder` that caches runs; cached runs are not repeated")
	flags.IntVar(&s.jobs, "jobs", 1, "parallel runs; 0 only shows the cached ones")
	flags.BoolVar(&s.short, "short", false, "one seed, smaller networks, and only p2pnode")
	flags.BoolVar(&s.rivals, "rivals", true, "run the stock libraries too, for comparison")
	flags.BoolVar(&s.force, "force", false, "run even if memory may run out")
	runner.NetFlag(flags, &s.net)
	err := c.ParseFlags(flags, args)
	if err != nil {
		return nil, err
	}

	s.seeds = cmp.Or(s.seeds, map[bool]string{true: "1", false: "1..5"}[s.short])
	s.from, s.to, err = runner.ParseRange("seeds", s.seeds)
	for _, a := range attackList() {
		if strings.Contains(a.name, only) && !(s.short && a.long) {
			s.list = append(s.list, a)
		}
	}

	switch {
	case err != nil:
		return nil, err
	case len(s.list) == 0:
		return nil, runner.Usagef("attacks: no attack has %q in its name", only)
	case s.jobs < 0, s.jobs == 0 && s.dir == "":
		return nil, runner.Usagef("-jobs: %d, want at least 1, or 0 with -keep", s.jobs)
	}
	return s, runner.MakeCache(s.dir)
}

// clients returns the software that an attack is run against, ours first.
func (s *attackSuite) clients(a attack) []string {
	if a.rival == "" || s.short || !s.rivals {
		return []string{scenario.Ours}
	}
	return []string{scenario.Ours, a.rival}
}

// plan lists all runs, seed by seed, so that a partial result covers every attack.
func (s *attackSuite) plan() (list []runner.Job, err error) {
	known := make(map[string]bool)
	for seed := s.from; seed <= s.to; seed++ {
		for _, a := range s.list {
			for _, client := range s.clients(a) {
				j, err := a.job(client, s.net, seed, s.short)
				if err := errors.Join(err, j.Check()); err != nil {
					return nil, err
				}
				if !known[j.String()] {
					known[j.String()] = true
					list = append(list, j)
				}
			}
		}
	}
	return list, nil
}

// one makes a run, unless it is cached.
func (s *attackSuite) one(ctx context.Context, c runner.CLI, j runner.Job, all int) {
	file := filepath.Join(s.dir, strings.Join(j.CacheKey(), " ")+".json")
	var run report.Run
	kept := false
	if s.dir != "" {
		one, _, err := measure.LoadRun(file)
		run.Run = one
		kept = err == nil
	}
	switch {
	case kept:
	case s.jobs == 0:
		return
	default:
		run, _ = c.Supervised(ctx, j, &runner.Progress{})
	}
	err := runner.Failure(run)
	if s.dir != "" && !kept && err == nil {
		err = measure.WriteFile(file, func(w io.Writer) error { return measure.WriteJSON(w, run.Run) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done++
	fmt.Fprintf(c.Errs, "%3d of %d  %s\n", s.done, all, runner.Line(run))
	switch {
	case ctx.Err() != nil:
	case err != nil:
		s.failed = append(s.failed, err)
	default:
		s.ran[j.String()] = run.Run
	}
}

// end prints the results, and fails if a criterion does not hold or was not run.
func (s *attackSuite) end(out io.Writer) error {
	results := s.results()
	held := 0
	for _, r := range results {
		if r.holds() {
			held++
		}
		fmt.Fprintln(out, r)
	}
	errs := s.failed
	if s.out != "" {
		errs = append(errs, report.ReplaceSection(s.out, s.title(), s.section(results)))
	}
	fmt.Fprintf(out, "%d of %d criteria hold\n", held, len(results))
	if held < len(results) {
		errs = append(errs, fmt.Errorf("attacks: %d of %d criteria do not hold, or were not run", len(results)-held, len(results)))
	}
	return errors.Join(errs...)
}
