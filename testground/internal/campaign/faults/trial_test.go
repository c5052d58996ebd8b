//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

// A harm is a way in which a trial fails.
type harm string

const (
	loss         harm = "loss"          // earlier data is gone, wrong or unreadable
	crash        harm = "crash"         // a signal, a panic, or a library that exits
	falseSuccess harm = "false success" // the operation was acknowledged, but not done
	hang         harm = "hang"
	outage       harm = "outage" // the fault has ended, but reading, writing or repeating still fails
)

// A script is an operation after its rehearsal, a run without a fault.
type script struct {
	operation
	home          machine
	args          []string
	start         snapshot
	calls         []inject.Call
	before, after facts
	// observed holds the observations by the digest of the place. Many faults leave the same bytes behind.
	observed map[string]observation
}

type observation struct {
	facts facts
	err   error
}

func rehearse(m machine, op operation, aged snapshot) *script {
	s := &script{operation: op, home: m, observed: make(map[string]observation)}
	m.load(aged)
	if op.migrates {
		s.before = m.loadEarlier()
	}
	s.args = op.prepare(m)
	s.start = m.save(".")
	observeAll := func() facts {
		all := make(facts)
		for _, place := range op.places {
			found, err := m.observe(place, m.savePlace(place), s.before)
			must.Succeed(m.T, err)
			maps.Copy(all, found)
		}
		return all
	}
	if s.before == nil {
		s.before = observeAll()
	}
	rehearsal := s.play(m.T, inject.Fault{})
	if rehearsal.exit != nil || len(rehearsal.found) > 0 {
		m.Fatalf("without a fault: %v %v\n%s", rehearsal.exit, rehearsal.found, rehearsal.excerpt())
	}
	s.calls, s.after = rehearsal.process.Calls(), observeAll()
	m.Logf("before: %q\nafter: %q\ncalls: %v", s.before, s.after, s.calls)
	changed := func(key string) bool { return strings.HasPrefix(key, op.changes) && s.before[key] != s.after[key] }
	if !slices.ContainsFunc(s.keys(op.places[0]), changed) {
		m.Fatalf("the operation changes no fact %q", op.changes)
	}
	for key, value := range s.before {
		if op.migrates && key != garbageFact && s.after[key] != value {
			m.Fatalf("the migration changes %s from %q to %q", key, value, s.after[key])
		}
	}
	return s
}

// keys returns the facts of a place by which a trial is judged.
func (s *script) keys(place string) []string {
	all := maps.Clone(s.before)
	maps.Copy(all, s.after)
	if s.before[place+" id"] == "" {
		delete(all, place+" id") // a new repo draws its key
	}
	if s.changes != place+" garbage" {
		delete(all, place+" garbage")
	}
	maps.DeleteFunc(all, func(key, _ string) bool { return !strings.HasPrefix(key, place+" ") })
	return slices.Sorted(maps.Keys(all))
}

// A trial is one run of a script under a fault.
type trial struct {
	*script
	machine
	fault        inject.Fault
	process      *inject.Process
	exit         error
	output       []string
	acknowledged []string // prefixes of the facts that must have changed
	found        map[harm]string
}

// everything is the prefix of all facts.
const everything = ""

func (s *script) play(tt *testing.T, fault inject.Fault) *trial {
	t := &trial{script: s, machine: s.home, fault: fault, found: make(map[harm]string)}
	t.T = tt
	t.load(s.start)
	command := t.Command(s.args...)
	if s.embeds {
		command.Path = *hostFlag
	}
	var err error
	t.process, err = inject.Start(t.Context(), command, t.Dir, fault)
	must.Succeed(tt, err)
	if s.drive == nil {
		t.awaitAcknowledgement()
	} else {
		s.drive(t)
	}
	return t
}

func (s *script) runTrial(tt *testing.T, fault inject.Fault) *trial {
	t := s.play(tt, fault)
	for _, place := range s.places {
		t.inspect(place)
	}
	t.inspectSyncs()
	if s.repeats && len(t.acknowledged) == 0 {
		t.repeat()
	}
	return t
}

func (t *trial) report(h harm, format string, args ...any) {
	t.found[h] += "\n" + fmt.Sprintf(format, args...)
}

func (t *trial) interrupt() { t.signal(syscall.SIGINT) }

func (t *trial) signal(s syscall.Signal) {
	select {
	case <-t.process.Done():
	default:
		_ = syscall.Kill(t.process.Pid(), s) // it may have ended
	}
}

// crashLine matches the output of a panic, of the runtime's fatal errors, and of log.Fatal, by which badger exits.
var crashLine = regexp.MustCompile(`^(panic: |fatal error: |goroutine \d+ .*\]:$|\d{4}/\d\d/\d\d )`)

// awaitEnd waits for the command, and reports a hang or a crash.
func (t *trial) awaitEnd() {
	ctx, cancel := limited(t.T)
	defer cancel()
	select {
	case <-t.process.Done():
	case <-ctx.Done():
		t.report(hang, "no end within %s", *timeoutFlag)
		t.signal(syscall.SIGQUIT) // prints the goroutines
	}
	t.exit = t.process.Wait()
	_, _ = t.process.Await(t.Context(), func(line string) bool { // ends after the last line
		t.output = append(t.output, line)
		return false
	})
	crashed := process.Code(t.exit) < 0 || slices.ContainsFunc(t.output, crashLine.MatchString)
	if t.embeds && !slices.Contains(t.output, "returned") {
		crashed = true
	}
	if crashed && t.found[hang] == "" {
		t.report(crash, "exit %d", process.Code(t.exit))
	}
}

func (t *trial) awaitAcknowledgement() {
	t.awaitEnd()
	if t.exit == nil || slices.ContainsFunc(t.output, t.isReceipt) {
		t.acknowledged = []string{everything}
	}
}

// inspect judges a place after the command has ended.
func (t *trial) inspect(place string) {
	files := t.savePlace(place)
	sum := files.digest()
	if _, seen := t.observed[sum]; !seen {
		found, err := t.observe(place, files, t.before)
		t.observed[sum] = observation{found, err}
	}
	found, err := t.observed[sum].facts, t.observed[sum].err
	isNew := place != outFolder && t.before[place+" id"] == ""
	switch {
	case err == nil:
		t.judge(place, found)
	case errors.Is(err, errUnwritable):
		t.report(outage, "%s: %v", place, err)
		t.judge(place, found)
	case !isNew:
		t.report(loss, "%s: %v", place, err)
	case len(t.acknowledged) > 0: // an unfinished first backup rightly refuses to open
		t.report(falseSuccess, "%s: %v", place, err)
	}
}

// inspectSyncs reports an acknowledged download or backup in which a sync has failed. No read could show that.
func (t *trial) inspectSyncs() {
	target := t.places[0]
	if target == "repo" || len(t.acknowledged) == 0 {
		return // a database also syncs files that hold nothing of the operation
	}
	for _, c := range t.process.Calls() {
		if c.Failed && c.Kind == inject.Sync && strings.HasPrefix(c.Path, target) {
			t.report(falseSuccess, "%s has failed", c)
		}
	}
}

func (t *trial) judge(place string, found facts) {
	if t.after == nil {
		return // the rehearsal
	}
	for _, key := range t.keys(place) {
		acknowledged := slices.ContainsFunc(t.acknowledged, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
		isGradual := t.gradual != "" && strings.HasPrefix(key, t.gradual)
		switch {
		case found[key] == t.after[key]:
		case found[key] != t.before[key] && !isGradual:
			t.report(loss, "%s is %q; want %q or %q", key, found[key], t.before[key], t.after[key])
		case acknowledged:
			t.report(falseSuccess, "%s is %q; want %q", key, found[key], t.after[key])
		}
	}
}

// repeat runs a failed command again, which must complete the target.
func (t *trial) repeat() {
	if _, err := t.machine.Try(t.args...); err != nil {
		t.report(outage, "the repeated command fails: %v", err)
		return
	}
	t.acknowledged = []string{everything}
	t.inspect(t.places[0])
}

func (t *trial) firstFailed() (inject.Call, bool) {
	for _, c := range t.process.Calls() {
		if c.Failed {
			return c, true
		}
	}
	return inject.Call{}, false
}

// summary says in one line how the command has ended.
func (t *trial) summary() string {
	return fmt.Sprintf("exit %d: %.500s", process.Code(t.exit), strings.ReplaceAll(t.excerpt(), "\n", " | "))
}

// excerpt returns the start of the output, or all of it after a hang.
func (t *trial) excerpt() string {
	const linesMax = 40
	lines := t.output
	if t.found[hang] == "" {
		lines = lines[:min(len(lines), linesMax)]
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), t.Dir+"/", "")
}
