package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/procs"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	// ChildCommand is the command that starts a run's process.
	ChildCommand = "child"

	// graceTime is how long a network may take to shut down, in simulated time.
	graceTime = 10 * time.Minute
	// overdueTime is how long a script may outlast its limit, in simulated time. It has already failed by then.
	overdueTime = time.Minute

	tickTime = time.Second            // simulated time between progress checks
	tellTime = 100 * time.Millisecond // least real time between progress events
	// settledTime is how long most peers must have been running before the first connection graph is recorded.
	settledTime = 15 * time.Second
)

// child is the main function of a run's process. It runs a job, in a synctest bubble unless the job uses real time, and
// reports to its parent.
func (c CLI) child(t *testing.T, args []string) int {
	out, errs := c.Out, c.Errs
	// The parent handles interrupts, and ends this process.
	signal.Ignore(os.Interrupt)
	defer dumpOnQuit(errs)()

	j, err := c.childJob(args)
	if err != nil {
		fmt.Fprintln(errs, "testground:", err)
		return ExitUsage
	}

	j.tuneMemory(t.Context())
	stopProfile, err := j.startProfile()
	if err != nil {
		fmt.Fprintln(errs, "testground:", err)
		return ExitFailed
	}
	defer stopProfile()

	if j.onMachines() { // they simulate time themselves, without a bubble
		j.runMachines(&eventWriter{to: out})
		return ExitOK
	}
	det.Seed(t, j.Seed, j.schedule)
	return j.guarded(t, &eventWriter{to: out}, errs)
}

// guarded runs the job, and reports a fault that keeps it from ending.
func (j Job) guarded(t *testing.T, tell *eventWriter, errs io.Writer) int {
	g := newWatchdog(j)
	f := g.run(t, func(ctx context.Context) { j.run(ctx, g, tell) })
	if f != nil && f.leak { // report it as a crash, as the runtime would
		fmt.Fprintf(errs, "panic: %v\n\n%s", f, f.trace)
		return ExitFailed
	} else if f != nil {
		tell.event(ending(event{}, f))
	}
	return ExitOK
}

// ending makes e the last event of a run.
func ending(e event, err error) event {
	e.End = true
	if err != nil {
		e.Error = err.Error()
	}
	if f, is := errors.AsType[*fault](err); is {
		e.Peer, e.Trace = f.peer, f.trace
	}
	return e
}

// startProfile begins the CPU profile that the job asks for, if it does.
func (j Job) startProfile() (stop func(), err error) {
	if j.profile == "" {
		return func() {}, nil
	}
	f, err := os.Create(j.profile)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = f.Close() // a profile that is cut off says so when it is read
	}, nil
}

// dumpOnQuit makes SIGQUIT print the stacks of all goroutines and end the process. The runtime's own dump omits the
// running goroutines, which are the interesting ones. stop removes the handler.
//
// A deterministic run keeps the runtime's dump: waiting for a signal takes a thread, and the OS decides when threads
// start and end.
func dumpOnQuit(to io.Writer) (stop func()) {
	if det.Exact {
		return func() {}
	}
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	go func() {
		if _, told := <-quit; told {
			stacks := make([]byte, traceMax)
			fmt.Fprintf(to, "SIGQUIT: quit\n\n%s", stacks[:runtime.Stack(stacks, true)])
			os.Exit(ExitFailed)
		}
	}()
	return func() { signal.Stop(quit); close(quit) }
}

// run executes the job, inside the bubble if its time is virtual.
func (j Job) run(ctx context.Context, g *watchdog, tell *eventWriter) {
	r, closeNet, err := j.stage(tell, j.evidence.configure(sim.Config{Pulse: g.pulse}, tell))
	if err != nil {
		tell.event(event{End: true, Error: err.Error()})
		return
	}
	net := r.Net
	r.Measure.Follow(tell)
	r.Logf = func(format string, args ...any) {
		tell.event(event{At: net.Age(), Text: fmt.Sprintf(format, args...)})
	}

	watching, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	w := watch{net: net, run: r, tell: tell}
	sampled := newSampler(w)
	tasks.Go(func() { w.loop(watching, sampled) })

	err = j.play(ctx, g, r)
	at := net.Age()
	j.evidence.logs.warn(r)
	if len(r.Measure.Graphs()) < 2 {
		r.Measure.AddGraph(graphOf(net, "at the end"))
	}

	err = errors.Join(err, shutDown(g, closeNet))
	stop()
	tasks.Wait()
	sampled.finish(net.Age())
	j.linger()
	tell.event(ending(event{At: at, Messages: net.Messages(), Traffic: sampled.totals(), Hash: hashOf(net)}, errors.Join(err, r.Measure.Err())))
}

func (j Job) timeMax() time.Duration { return cmp.Or(j.limit, j.Scenario.TimeMax) }

// play runs the script within its time limit.
func (j Job) play(ctx context.Context, g *watchdog, r *scenario.Run) error {
	over := fmt.Errorf("%s has not ended after %v of simulated time, its Limit", j.Scenario.Name, j.timeMax())
	ctx, cancel := context.WithTimeoutCause(ctx, j.timeMax(), over)
	defer cancel()
	// Capture the stacks just before the context ends, while they still show which peers are late.
	late := make(chan *fault, 1)
	look := time.AfterFunc(j.timeMax()-1, func() { late <- blame(over.Error(), g.script()) })
	defer look.Stop()
	defer time.AfterFunc(min(j.timeMax(), math.MaxInt64-overdueTime)+overdueTime, func() {
		g.abort(blame(fmt.Sprintf("%v, and is still running %v later", over, overdueTime), g.script()))
	}).Stop()

	err := j.Scenario.Run(ctx, r)
	if !look.Stop() {
		err = errors.Join(<-late, err)
	} else if ctx.Err() != nil { // real timers fire in any order
		err = errors.Join(over, err)
	}
	return cmp.Or(r.Check(), err) // a bad parameter explains what follows
}

// shutDown closes the network, and ends the run if a peer does not stop.
func shutDown(g *watchdog, closeNet func() error) error {
	defer time.AfterFunc(graceTime, func() {
		g.abort(blame(fmt.Sprintf("the network is still running %v after it was stopped", graceTime), g.script()))
	}).Stop()
	return closeNet()
}

// linger lets the goroutines of a user's app wake up and see that their context has ended. A bubble's
// clock stops when its first goroutine returns.
func (j Job) linger() {
	if j.program != "" && !j.real {
		time.Sleep(graceTime)
	}
}

func hashOf(net *sim.Network) string { return fmt.Sprintf("%x-%x", net.Fabric().Trace(), det.State()) }

// stage creates the job's network, and the scenario's run on it.
func (j Job) stage(tell *eventWriter, c sim.Config) (r *scenario.Run, closeNet func() error, err error) {
	medium, err := sim.MediumOf(j.medium())
	var ground *procs.Ground
	if err == nil && j.procs {
		ground, err = j.ground(tell)
	}
	if err != nil {
		return nil, nil, err
	}
	if ground != nil {
		medium = ground.Medium
	}
	c.Seed, c.Medium = j.Seed, medium
	net := sim.New(c)
	r, err = scenario.NewRun(j.Scenario, net, j.Peers, j.Values)
	if err != nil {
		return nil, nil, errors.Join(err, net.Close())
	}
	if ground == nil {
		return r, net.Close, nil
	}
	r.Daemon = ground.Start
	return r, func() error {
		weigh(ground, r)
		return errors.Join(net.Close(), ground.Died())
	}, nil
}

// watch reports a run's progress.
type watch struct {
	net  *sim.Network
	run  *scenario.Run
	tell *eventWriter
}

func (w watch) loop(ctx context.Context, sampled *sampler) {
	tick := time.NewTicker(tickTime)
	defer tick.Stop()
	told, upSince, pictured := time.Duration(0), time.Duration(-1), false
	for notify.Wait(ctx, tick.C) {
		at, up := w.net.Age(), len(w.net.Up())
		// Nine in ten peers suffice, because some scenarios never start the rest.
		if !pictured && up*10 >= w.run.Peers*9 {
			if upSince < 0 {
				upSince = at
			}
			pictured = at-upSince >= settledTime
			if pictured && len(w.run.Measure.Graphs()) == 0 {
				w.run.Measure.AddGraph(graphOf(w.net, "all peers have started"))
			}
		}
		sampled.look(at)
		// A deterministic run must not depend on the real clock, not even for its progress display.
		if now := wallTime(); det.Exact || now-told >= tellTime {
			told = now
			w.tell.event(event{At: at, Up: up})
		}
	}
}

// graphOf returns the current connections. A peer's group is its region, or -1 if it is not running.
func graphOf(net *sim.Network, name string) measure.Graph {
	g := measure.Graph{Name: name, TimeS: net.Age().Seconds()}
	number := make(map[string]int)
	peers := net.Peers()
	for _, p := range peers {
		number[p.ID().String()] = p.Number()
	}
	seen := make(map[[2]int]bool)
	for i, p := range peers {
		if !p.Runs() {
			g.Group = append(g.Group, -1)
			continue
		}
		g.Group = append(g.Group, p.Region())
		for _, id := range p.Connected() {
			k, known := number[id]
			if pair := [2]int{min(i, k), max(i, k)}; known && !seen[pair] {
				seen[pair] = true
				g.Edges = append(g.Edges, pair)
			}
		}
	}
	return g
}

// wallTime reads the real clock, even inside a bubble.
func wallTime() time.Duration {
	var tv syscall.Timeval
	if syscall.Gettimeofday(&tv) != nil {
		return 0 // it cannot fail
	}
	return time.Duration(tv.Nano())
}
