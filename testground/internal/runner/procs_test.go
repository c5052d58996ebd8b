package runner

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// TestProcs: a scenario runs with daemons, on whatever ground this machine has, and
// nothing of them stays.
func TestProcs(t *testing.T) {
	testbed.Long(t)
	binary, err := process.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	scratch, dir := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", scratch)
	c := newConsole(t, ChildCommand)
	args := []string{"run", "bootstrap", "-procs", "-daemon", binary, "-peers", "3", "-set", "ramp=100ms", "-set", "settle=1s", "-set", "finds=2"}
	c.do(t, ExitOK, append(args, "-out", dir)...)
	c.says(t, "3 peers: about 2", "3 peers have joined", "6 finds, all answered", "find_time_s")
	run, values, err := measure.Load(dir)
	if err != nil || !run.Procs || !strings.Contains(run.Command, " -procs -daemon ") || values.Summarize("find_time_s").Count != 6 {
		t.Errorf("got %+v, %v", run, err)
	}
	if lines := values.Summarize("packets_late_max_s").Count; (lines > 0) == strings.Contains(c.errs.String(), "on loopback") {
		t.Errorf("lateness of lines is told %d times, and it says %s", lines, c.errs.String())
	}
	c.do(t, ExitOK, "run", "catch-up", "-procs", "-daemon", binary, "-set", "commits=5")
	c.says(t, "catch_up_time_s")
	gone(t, scratch)

	j, err := c.findJob("run", []string{"bootstrap"})
	if err != nil {
		t.Fatal(err)
	}
	j.procs, j.daemon, j.Peers, j.Values = true, binary, 3, map[string]string{"ramp": "100ms", "settle": "1h"}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupted, _ := c.Supervised(ctx, j, &Progress{to: &interrupter{at: "have joined", cancel: cancel}})
	if interrupted.Result != measure.Interrupted || interrupted.WallS > 30 {
		t.Errorf("got %s after %.1f s: %s", interrupted.Result, interrupted.WallS, interrupted.Error)
	}
	gone(t, scratch)
}

// interrupter cancels once something is said.
type interrupter struct {
	at     string
	cancel context.CancelFunc
}

func (i *interrupter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(i.at)) {
		i.cancel()
	}
	return len(b), nil
}

// gone fails if a folder holds anything, or a process was started for it.
func gone(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("of the run is left %v, %v", left, err)
	}
	lines, err := filepath.Glob("/proc/*/cmdline") // elsewhere than on Linux there is none
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range lines {
		if line, err := os.ReadFile(name); err == nil && bytes.Contains(line, []byte(dir)) {
			t.Errorf("%s still runs: %q", name, line)
		}
	}
}

// TestProcsRefuse: what daemons cannot do is said before anything is started.
func TestProcsRefuse(t *testing.T) {
	c := newConsole(t, ChildCommand)
	for _, tt := range []struct{ args, says string }{
		{"editors -procs", "more than the control API offers; daemons can run bootstrap, catch-up, chatter, churn, flash-crowd"},
		{"bootstrap -procs -det", "-procs and -det"},
		{"bootstrap -procs -net quic", "the kernel's network"},
		{"bootstrap -daemon x", "-daemon needs -procs"},
		{"flash-crowd -procs -set client=boxo", "only p2pnode runs as a daemon"},
		{"bootstrap -procs -peers 5000", "at most 250 daemons"},
	} {
		c.do(t, ExitUsage, append([]string{"run"}, strings.Fields(tt.args)...)...)
		c.says(t, tt.says)
	}
	c.do(t, ExitFailed, "run", "bootstrap", "-procs", "-peers", "2", "-daemon", "/nowhere/p2pnode")
	c.says(t, "/nowhere/p2pnode")
	carried := 0
	for _, s := range scenario.All() {
		if s.Daemons != scenario.NoDaemons {
			carried++
		}
	}
	if carried < 6 {
		t.Errorf("daemons can act %d scenarios only", carried)
	}
}

func TestNeedsLinks(t *testing.T) {
	for loss, want := range map[string]string{"0": "", "100%": "parameter loss"} {
		if got := (Job{Values: map[string]string{"loss": loss, "ramp": "1s"}}).needsLinks(); got != want {
			t.Errorf("loss=%s: got %q, want %q", loss, got, want)
		}
	}
}
