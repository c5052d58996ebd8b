// Package runnertest runs the simulator's command line in tests.
package runnertest

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/runner"
)

// Main is a TestMain that lets the test binary also serve as a run's process.
func Main(m *testing.M) {
	// Timers of a bubble that fire on two processors at once crash the race detector
	// (golang/go#78156).
	os.Setenv("GOMAXPROCS", "1")
	if len(os.Args) > 1 && os.Args[1] == runner.ChildCommand {
		runner.Main()
	}
	os.Exit(m.Run())
}

// Console is a command line with its captured output.
type Console struct {
	runner.CLI
	Stdout, Stderr bytes.Buffer
}

// New returns a console with more commands than the simulator's own.
func New(t *testing.T, more []runner.Command) *Console {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := new(Console)
	c.CLI = runner.CLI{Out: &c.Stdout, Errs: &c.Stderr, Child: []string{self, runner.ChildCommand}, Stall: time.Minute, More: more}
	return c
}

// Do runs a command line, which must end with the exit code want.
func (c *Console) Do(t *testing.T, want int, args ...string) {
	t.Helper()
	c.Stdout.Reset()
	c.Stderr.Reset()
	if got := c.CLI.Do(t.Context(), args); got != want {
		t.Fatalf("%v: exit code %d, want %d\n%s\n%s", args, got, want, &c.Stdout, &c.Stderr)
	}
}

// Says fails the test unless the last command has printed all of these.
func (c *Console) Says(t *testing.T, all ...string) {
	t.Helper()
	for _, want := range all {
		if text := c.Stdout.String() + c.Stderr.String(); !strings.Contains(text, want) {
			t.Errorf("it does not say %q:\n%s", want, text)
		}
	}
}
