package runner

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/cputime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/testground/internal/det"
)

const (
	stallLooks    = 30   // checks of the clock within -stall; without that flag, one per second
	blockedLooks  = 5    // so many checks in a row at which no goroutine runs prove a stall early
	goroutinesFew = 5000 // up to so many, the stacks are cheap to read
)

// stallMax is how long a run may compute at one instant. All its peers may start at the same one.
func (j Job) stallMax() time.Duration {
	if j.program == "" || Versions()[raceVersion] != "" {
		return cmp.Or(j.stall, stallTime)
	}
	return cmp.Or(j.stall, 30*time.Second+time.Duration(j.Peers)*250*time.Millisecond)
}

// watchdog watches a run from outside its bubble. Go cannot end goroutines, so the watchdog abandons a run that
// cannot end, and stops its clock for good: the process can go on to the next test.
type watchdog struct {
	real   bool
	stall  time.Duration
	period time.Duration // between checks of the clock
	over   chan struct{} // the run has ended, or its clock is stopped for good
	never  chan struct{} // never ready; waiting for a channel from outside stops a bubble's clock

	bubble atomic.Value // its number, as stacks write it
	clock  atomic.Int64 // as last seen
	fault  atomic.Pointer[fault]
}

func newWatchdog(j Job) *watchdog {
	return &watchdog{
		real: j.real || j.procs, stall: j.stallMax(), period: cmp.Or(j.stall/stallLooks, time.Second),
		over: make(chan struct{}, 1), never: make(chan struct{}),
	}
}

// run calls body, in a bubble unless time is real, and returns its first fault or nil.
func (g *watchdog) run(t *testing.T, body func(context.Context)) *fault {
	// The body has its own goroutine, so that run can abandon it. synctest reports leaked goroutines by a panic.
	go func() {
		defer func() {
			if v := recover(); v != nil && strings.HasPrefix(fmt.Sprint(v), "deadlock: main bubble") {
				f := blame("goroutine leak: blocked goroutines remain in the bubble after the run", g.stacks())
				f.leak = true
				g.fault.CompareAndSwap(nil, f)
			} else if v != nil {
				panic(v)
			}
			g.over <- struct{}{}
		}()

		if g.real {
			body(t.Context())
			return
		}
		synctest.Test(t, func(t *testing.T) {
			g.bubble.Store(bubbleOf(string(debug.Stack())))
			go g.beat(t.Context())
			body(t.Context())
		})
	}()

	if g.real || det.Exact { // checks by the real clock would perturb a deterministic run
		<-g.over
	} else if f := g.watch(); f != nil {
		g.fault.CompareAndSwap(nil, f)
		t.Cleanup(func() { // the end of t.Context may release the run, which must not outlive t
			select {
			case <-g.over:
			case <-time.After(g.period):
			}
		})
	}
	return g.fault.Load()
}

func (g *watchdog) pulse() { g.clock.Store(time.Now().UnixNano()) }

// beat publishes the clock of a run that sends no packets, and stops the clock of an abandoned run.
func (g *watchdog) beat(ctx context.Context) {
	for tick := time.Tick(tickTime); g.fault.Load() == nil; g.pulse() {
		if !notify.Wait(ctx, tick) {
			return
		}
	}
	g.abort(nil)
}

// abort abandons the run from within. It does not return.
func (g *watchdog) abort(f *fault) {
	g.fault.CompareAndSwap(nil, f)
	time.Sleep(time.Nanosecond) // lets all other goroutines block, so that none uses a test that has ended
	g.over <- struct{}{}
	<-g.never
}

// panicked is abort for a goroutine that has recovered.
func (g *watchdog) panicked(v any) {
	head, frames, _ := strings.Cut(string(debug.Stack()), "\n")
	frames = frames[strings.Index(frames, "\npanic(")+1:]
	g.abort(blame(fmt.Sprint("panic: ", v), []string{head + "\n" + frames}))
}

// watch waits until the run is over or its clock stalls. Computation is measured in CPU time, so that a busy machine
// does not fail a run.
func (g *watchdog) watch() *fault {
	clock, blocked, spent := int64(0), 0, time.Duration(0)
	for {
		cpu := cputime.Used()
		select {
		case <-g.over:
			return nil
		case <-time.After(g.period):
		}
		if now := g.clock.Load(); now != clock {
			clock, blocked, spent = now, 0, 0
			continue
		}

		// The clock has not moved. If all goroutines that hold it are waiting, check after check, the run is blocked.
		// Reading all stacks is expensive, so a large run is examined only when it is idle.
		used := min(g.period, cputime.Used()-cpu)
		var awake []string
		if idle := used < g.period/500; idle || runtime.NumGoroutine() < goroutinesFew {
			awake = filter(g.stacks(), stopsClock)
		}
		blocked++
		if len(awake) == 0 || len(filter(awake, waits)) < len(awake) {
			blocked = 0
		}
		if blocked >= blockedLooks {
			return blame(errStalled.Error()+": a goroutine waits for a mutex, a real socket or a channel from outside the run", awake)
		}

		// Otherwise the run is computing, which it may do for g.stall. A system call uses no CPU time, so it is charged
		// the whole period.
		if slices.ContainsFunc(awake, inSyscall) {
			used = g.period
		}
		spent += used
		if spent >= g.stall {
			what := fmt.Sprintf("%v, for %v of real time (-stall allows more): a goroutine never sleeps", errStalled, g.stall)
			return blame(what, filter(g.stacks(), stopsClock))
		}
	}
}

// stacks returns those of the run's goroutines.
func (g *watchdog) stacks() []string {
	dump := make([]byte, min(runtime.NumGoroutine()*stackSize, dumpMax))
	all := strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")
	return filter(all, func(stack string) bool { return g.real || bubbleOf(stack) == g.bubble.Load() })
}

// script returns the stacks of the peers that the script waits for, and then its own.
func (g *watchdog) script() []string {
	all := g.stacks()
	return append(
		filter(all, func(s string) bool { return strings.Contains(s, ".Each.func") && strings.Contains(s, "sim.labelled(") }),
		filter(all, func(s string) bool { return strings.Contains(s, "runner.Job.play(") })...)
}
