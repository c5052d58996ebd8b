package process

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// defaultPatience lets a command finish on a busy machine.
const defaultPatience = 5 * time.Minute

// A Machine is the place in which a test runs a program's commands, as a user would. Its processes end with the test.
type Machine struct {
	*testing.T
	Program  []string                       // the program, after any wrapper such as an emulator
	Dir      string                         // the working folder
	Env      func(dir string) []string      // the variables for a working folder; default: none
	On       func(start func() error) error // see Command; the processes are then tied
	Patience time.Duration                  // for one command or one awaited line; default: five minutes
}

// With returns the same machine with another program.
func (m Machine) With(program ...string) Machine {
	m.Program = program
	return m
}

// Command returns a command that is not yet started.
func (m Machine) Command(args ...string) Command {
	c := Command{Path: m.Program[0], Args: slices.Concat(m.Program[1:], args), Dir: m.Dir, On: m.On, Tied: m.On != nil}
	if m.Env != nil {
		c.Env = m.Env(m.Dir)
	}
	return c
}

func (m Machine) limited() (context.Context, context.CancelFunc) {
	return context.WithTimeout(m.Context(), cmp.Or(m.Patience, defaultPatience))
}

// Try runs a command to its end, and returns its standard output without the surrounding space.
func (m Machine) Try(args ...string) (string, error) { return m.TryWithInput("", args...) }

// TryWithInput is Try with a text as the standard input.
func (m Machine) TryWithInput(input string, args ...string) (string, error) {
	c := m.Command(args...)
	if input != "" {
		c.Stdin = strings.NewReader(input)
	}

	ctx, cancel := m.limited()
	defer cancel()
	out, err := Run(ctx, c)
	return strings.TrimSpace(out), err
}

// Do is Try for a command that must succeed.
func (m Machine) Do(args ...string) string {
	m.Helper()
	out, err := m.Try(args...)
	if err != nil {
		m.Fatalf("%v\n%s", err, out)
	}
	return out
}

// Start starts a command that runs beside the test.
func (m Machine) Start(args ...string) *Process {
	m.Helper()
	p, err := Start(m.Context(), m.Command(args...))
	must.Succeed(m, err)
	m.Cleanup(p.Kill)
	return p
}

// StartDaemon is Start for p2pnode's daemon, and returns when that serves or has refused to.
func (m Machine) StartDaemon() (*Process, error) {
	m.Helper()
	p := m.Start("daemon")

	ctx, cancel := m.limited()
	defer cancel()
	if _, err := p.Await(ctx, isReady); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}

// Await returns the first match of a regular expression in the output of p.
func (m Machine) Await(p *Process, expr string) string {
	m.Helper()
	ctx, cancel := m.limited()
	defer cancel()
	pattern := regexp.MustCompile(expr)
	line, err := p.Await(ctx, pattern.MatchString)
	must.Succeed(m, err)
	return pattern.FindString(line)
}

// Path returns the path of a name in the working folder.
func (m Machine) Path(name string) string { return filepath.Join(m.Dir, name) }

// WriteFiles takes the names and contents of files in turn, and creates their folders too.
func (m Machine) WriteFiles(pairs ...string) {
	m.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		path := m.Path(pair[0])
		must.Succeed(m, os.MkdirAll(filepath.Dir(path), 0o777))
		must.Succeed(m, os.WriteFile(path, []byte(pair[1]), 0o666))
	}
}
