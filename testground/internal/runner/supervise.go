package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

var (
	errStalled    = errors.New("simulated time stands still")
	errTerminated = errors.New("the run was terminated")
)

// Supervised runs a job in a process of its own. However that process ends, the result has all measurements up to then.
// A deterministic job needs a CLI that is Prepared.
func (c CLI) Supervised(ctx context.Context, j Job, show *Progress) (run report.Run, trace string) {
	run = report.Run{Run: j.Record(), Doc: j.Scenario.Doc, Values: measure.New()}
	run.Versions = c.versions(j)
	journal, err := openJournal(j.folder, j.evidence.trace)
	if err != nil {
		run.Result, run.Error = measure.Failed, err.Error()
		return run, ""
	}

	show.journal = journal
	trace = c.supervise(ctx, j, &run, show)
	outcome := strings.TrimSpace(run.Result + "\n" + run.Error + "\n" + run.Trace)
	if err := journal.close(outcome + "\nto repeat: " + run.Command); err != nil {
		run.Error = strings.TrimSpace(run.Error + "\n" + err.Error())
		if run.Result == measure.Passed {
			run.Result = measure.Failed
		}
	}

	// A run without a folder leaves files only on request, or if nobody has seen the log of its failure.
	failed := run.Result == measure.Failed || run.Result == measure.Panicked
	needed := j.evidence.wanted() || (failed && show.to == nil)
	if journal.temporary && !needed {
		journal.discard()
	}
	run.Log, run.Timeline = journalIn(journal.dir)
	return run, trace
}

// supervise runs the job's process, and fills in the run's results.
func (c CLI) supervise(ctx context.Context, j Job, run *report.Run, show *Progress) (trace string) {
	args := slices.Concat(c.Child, j.Args())
	if j.Exact {
		args[0] = c.exact
	}

	// A run normally detects its own stalls, with a better diagnosis, so the supervisor waits longer than it does.
	s := supervisor{run: run, show: show, stall: max(c.Stall, 2*j.stall)}
	if j.Exact || j.onMachines() { // these do not watch their own clock
		s.stall = cmp.Or(j.stall, c.Stall)
	}

	more, remove, err := j.provision(ctx)
	run.Began = time.Now()
	show.began = run.Began
	if err == nil {
		trace, err = s.watch(ctx, append(args, more...), j.Exact)
	}
	err = errors.Join(err, remove())
	show.done()

	run.WallS = time.Since(run.Began).Seconds()
	run.Measures, run.Graphs, run.Bounds, run.Dropped = run.Values.Summaries(), run.Values.Graphs(), run.Values.Bounds(), run.Values.Dropped()
	run.Hash = s.end.Hash
	switch {
	case run.Result == measure.Panicked:
	case ctx.Err() != nil, errors.Is(err, errTerminated):
		run.Result, run.Error = measure.Interrupted, "interrupted"
	case err != nil:
		run.Result, run.Error = measure.Failed, err.Error()
	case s.end.Error != "":
		run.Result, run.Error, run.Peer, run.Trace = measure.Failed, s.end.Error, s.end.Peer, short(s.end.Trace)
	default:
		run.Result = measure.Passed
		if err := j.checkMemory(run.PeakMB); err != nil {
			run.Result, run.Error = measure.Failed, err.Error()
		}
	}
	return trace
}

// supervisor follows one process.
type supervisor struct {
	run   *report.Run
	show  *Progress
	stall time.Duration
	ended bool
	end   event
	beats atomic.Int64 // counts the events that advanced simulated time
}

// watch starts the run's process, and records its events until it ends. An error means that the process itself went
// wrong; a scenario's failure is in s.end.
func (s *supervisor) watch(ctx context.Context, args []string, exact bool) (trace string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// The GODEBUG setting tracebacklabels makes stacks name their peers.
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "GODEBUG="+withDebug("tracebacklabels=1,adaptivestackstart=0"))
	if exact {
		cmd.Env = det.Environ(cmd.Env)
	}
	cmd.Cancel = func() error { return s.stop(ctx, cmd) }
	cmd.WaitDelay = 5 * time.Second

	// Standard error is passed on, except for text that may be the trace of a crash.
	said := &tail{pass: s.show.note}
	stderr := &lineWriter{line: said.line}
	cmd.Stderr = stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return "", fmt.Errorf("start run: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return "", fmt.Errorf("start run: %w", err)
	}

	// Both a stall and an unreadable event end the process, by cancelling ctx.
	watched := make(chan struct{})
	go func() { defer close(watched); s.stalled(ctx, cancel) }()
	errHear := hear(out, s.value, s.tell, s.show.note)
	if errHear != nil {
		cancel(errHear)
	}

	// Read the cause before the next cancel, which only ends the stall check.
	err = cmd.Wait()
	cause := context.Cause(ctx)
	cancel(nil)
	<-watched

	s.used(cmd)
	stderr.flush()
	trace = cmp.Or(s.end.Trace, string(said.text))
	return trace, s.judge(said, cause, errors.Join(errHear, err))
}

// stop ends the process. A stalled one gets SIGQUIT, so that it prints its stacks.
func (s *supervisor) stop(ctx context.Context, cmd *exec.Cmd) error {
	if runtime.GOOS != "windows" && errors.Is(context.Cause(ctx), errStalled) {
		return cmd.Process.Signal(syscall.SIGQUIT)
	}
	if s.run.Procs && cmd.Process.Signal(syscall.SIGTERM) == nil {
		return nil // it stops its daemons too
	}
	return cmd.Process.Kill()
}

// stalled cancels a run whose time stands still.
func (s *supervisor) stalled(ctx context.Context, cancel context.CancelCauseFunc) {
	tick := time.NewTicker(s.stall)
	defer tick.Stop()
	for last := int64(-1); ; {
		if !notify.Wait(ctx, tick.C) {
			return
		}
		now := s.beats.Load()
		if now == last {
			cancel(fmt.Errorf("%w, for %v of real time", errStalled, s.stall))
			return
		}
		last = now
	}
}

// tell records an event from the run's process, or shows it to the user. An advance of simulated time also counts as a
// beat, by which stalled sees that the run is alive.
func (s *supervisor) tell(e event) {
	if e.Messages != nil {
		s.run.Messages = e.Messages
	}
	if e.Traffic != nil {
		s.run.Traffic = e.Traffic
	}
	if at := e.At.Seconds(); at > s.run.TimeS {
		s.run.TimeS = at
		s.beats.Add(1)
	}
	switch {
	case e.End:
		s.ended, s.end = true, e
	case e.peerLog != nil:
		s.show.journal.log(e.peerLog)
	case e.timeline != nil:
		s.show.journal.mark(e.timeline)
	case e.Graph != nil:
		s.run.Values.AddGraph(*e.Graph)
	case e.Bound != nil:
		s.run.Values.AddBound(*e.Bound)
	case e.Text != "":
		s.show.log(e.At, e.Text)
	default:
		s.show.tick(e.At, e.Up)
	}
}

// judge explains why the process ended, unless the run ended normally. It records a panic in s.run.
func (s *supervisor) judge(said *tail, cause, err error) error {
	if errors.Is(cause, errStalled) {
		s.run.Trace = busy(string(said.text))
		return blame(cause.Error(), filter(strings.Split(string(said.text), "\n\n"), stopsClock))
	}
	if c, ok := readTrace(string(said.text)); ok && err != nil && cause == nil {
		s.run.Result, s.run.Error, s.run.Peer, s.run.Trace = measure.Panicked, c.what, c.peer, c.short
		if said.before != "" {
			s.show.note(said.before)
		}
		if s.end.Error != "" {
			s.run.Error = s.end.Error + "; then: " + c.what
		}
		return nil
	}
	said.flush()
	switch {
	case s.ended:
		return nil
	case cause != nil:
		return cause
	case isTermination(err):
		return errTerminated
	case err != nil && strings.Contains(err.Error(), "signal: killed"):
		return errors.New("the run was killed, perhaps for lack of memory")
	case err != nil:
		return fmt.Errorf("the run ended early: %w", err)
	default:
		return errors.New("the run ended without a result")
	}
}

// isTermination reports whether SIGTERM has ended a run's process. A scheduler sends it to all processes of a job that
// it pre-empts, so it may reach the run before its supervisor.
func isTermination(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	status, _ := exit.Sys().(syscall.WaitStatus)
	return status.Signal() == syscall.SIGTERM || exit.ExitCode() == exitInterrupted // a run of daemons handles it
}

// used records the process's CPU time and peak memory.
func (s *supervisor) used(cmd *exec.Cmd) {
	if cmd.ProcessState == nil {
		return
	}
	s.run.CPUS = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	s.run.PeakMB = sysinfo.PeakMB(cmd.ProcessState)
}

// withDebug appends a setting to this process's GODEBUG.
func withDebug(setting string) string {
	if have := os.Getenv("GODEBUG"); have != "" {
		return have + "," + setting
	}
	return setting
}

func (s *supervisor) value(name string, p measure.Point) {
	s.run.Values.Add(name, p.At, p.Peer, p.Value)
	s.show.values++
}
