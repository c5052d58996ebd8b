package campaign

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// Limits of a soak's networks.
const (
	soakPeersMin  = 20
	soakPeersMax  = 50
	soakLossMax   = 0.04
	soakJitterMax = 50 // milliseconds
	soakLiarsMax  = 2
	soakMinutes   = 3 // of mixed faults, at most
	// soakScenario is the scenario of most runs.
	soakScenario = "mixed-faults"
	// soakStall is how long a run's clock may stand still. It can be low because the runs are short.
	soakStall = 3 * time.Minute
)

// soak makes random runs until its time is over or enough have failed.
func soak(ctx context.Context, c runner.CLI, args []string) error {
	s := soaking{CLI: c, jobs: 1, failuresMax: 1}
	s.Stall = min(s.Stall, soakStall)
	var seed uint64
	set := flag.NewFlagSet("soak", flag.ContinueOnError)
	set.Float64Var(&s.minutes, "minutes", 10, "start no run after this many minutes")
	set.Uint64Var(&seed, "seed", rand.Uint64()>>1, "seed that chooses the runs; random if omitted")
	set.IntVar(&s.runsMax, "runs", 0, "maximum number of `runs`; 0 is unlimited")
	set.IntVar(&s.jobs, "jobs", s.jobs, "parallel runs")
	set.IntVar(&s.failuresMax, "failures", s.failuresMax, "start no run after this `number` of failures")
	set.BoolVar(&s.exact, "det", false, "deterministic runs with clock skew, on a patched Go runtime")
	s.o.Flags(set)
	err := c.ParseFlags(set, args)
	switch {
	case err != nil:
		return err
	case !(s.minutes > 0) || s.runsMax < 0 || s.jobs < 1 || s.failuresMax < 1:
		return runner.Usagef("soak: -minutes, -jobs and -failures must be positive, and -runs not negative")
	}

	if err := s.o.Check(); err != nil {
		return err
	}
	var remove func()
	s.CLI, remove, err = s.Prepared(ctx, s.exact)
	defer remove()
	if err != nil {
		return err
	}

	s.rng = rand.New(rand.NewPCG(seed, 0))
	s.began = time.Now()
	fmt.Fprintf(c.Out, "soak -seed %d, %v\n", seed, time.Duration(s.minutes*float64(time.Minute)))
	return s.run(ctx)
}

// soaking is the state of a soak.
type soaking struct {
	runner.CLI
	o                          runner.Outputs
	minutes                    float64
	runsMax, jobs, failuresMax int
	exact                      bool
	began                      time.Time

	mu     sync.Mutex // guards the following
	rng    *rand.Rand
	begun  int
	ended  int
	mixed  int     // runs of soakScenario
	held   float64 // simulated seconds
	cpu    float64 // seconds
	failed []error
}

func (s *soaking) run(ctx context.Context) error {
	var tasks sync.WaitGroup
	for range s.jobs {
		tasks.Go(func() {
			for number, j, more := s.next(ctx); more; number, j, more = s.next(ctx) {
				s.one(ctx, number, j)
			}
		})
	}
	tasks.Wait()
	return s.end()
}

// next chooses a run, unless it is time to end.
func (s *soaking) next(ctx context.Context) (number int, j runner.Job, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	over := time.Since(s.began) >= time.Duration(s.minutes*float64(time.Minute))
	allBegun := s.runsMax > 0 && s.begun >= s.runsMax
	if ctx.Err() != nil || over || allBegun || len(s.failed) >= s.failuresMax {
		return 0, runner.Job{}, false
	}
	j = randomJob(s.rng)
	j.Exact = s.exact
	if !s.o.Force {
		if err := runner.EnoughMemory(j, s.jobs, runner.AvailableMB()); err != nil {
			s.failed = append(s.failed, err)
			return 0, runner.Job{}, false
		}
	}
	s.begun++
	return s.begun, j, true
}

func (s *soaking) one(ctx context.Context, number int, j runner.Job) {
	run, trace := s.Supervised(ctx, j, &runner.Progress{})
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.Out, "%4d  %s  loss %s, jitter %s\n", number, runner.Line(run), j.Values["loss"], j.Values["jitter"])
	s.note(run)
	if run.Result != measure.Passed {
		o := s.o
		if o.Dir != "" {
			o.Dir = filepath.Join(o.Dir, fmt.Sprint("run-", number))
		}
		s.failed = append(s.failed, errors.Join(runner.Failure(run), o.Keep(run, trace)))
	}
}

// note counts a run that has ended.
func (s *soaking) note(run report.Run) {
	s.ended++
	if run.Scenario == soakScenario {
		s.mixed++
	}
	s.held += run.TimeS
	s.cpu += run.CPUS
}

// end prints the totals, and returns the failures.
func (s *soaking) end() error {
	fmt.Fprintf(s.Out, "%d runs", s.ended)
	if s.mixed > 0 {
		fmt.Fprintf(s.Out, ", %d of them %s", s.mixed, soakScenario)
	}
	fmt.Fprintf(s.Out, "; %.1f h simulated in %v, %.0f CPU s\n", s.held/3600, time.Since(s.began).Round(time.Second), s.cpu)
	if len(s.failed) == 0 {
		fmt.Fprintln(s.Out, "all invariants held")
	}
	return errors.Join(s.failed...)
}

// randomJob returns mixed faults three times in four, and otherwise any scenario, with few peers on bad lines.
func randomJob(rng *rand.Rand) runner.Job {
	all := scenario.All()
	j := runner.Job{
		Scenario: all[rng.IntN(len(all))],
		Peers:    soakPeersMin + rng.IntN(soakPeersMax-soakPeersMin+1),
		Seed:     rng.Uint64() >> 1, // other tools read it as a signed number
		Values: map[string]string{
			"loss":   strconv.FormatFloat(float64(rng.IntN(int(soakLossMax*1000)+1))/1000, 'g', -1, 64),
			"jitter": fmt.Sprint(rng.IntN(soakJitterMax+1), "ms"),
		},
	}
	liars, minutes := rng.IntN(soakLiarsMax+1), 1+rng.IntN(soakMinutes)
	if mixed, err := scenario.Find(soakScenario); err == nil && rng.IntN(4) > 0 {
		j.Scenario = mixed
		j.Values["liars"], j.Values["minutes"] = strconv.Itoa(liars), strconv.Itoa(minutes)
	}
	return j
}
