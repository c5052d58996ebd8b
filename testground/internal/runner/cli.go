// Package runner is the command line of the simulator: it runs scenarios, each in a process
// of its own that streams its measurements to this one, so that they survive a panic.
package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// Exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1 // an invariant does not hold, or a peer failed
	ExitUsage  = 2

	exitInterrupted = 130
)

const stallTime = 15 * time.Minute

// Main is a program with the simulator's commands, and more. It runs everything as a test,
// because only a test may enter a synctest bubble. Package testing must not see the arguments.
func Main(more ...Command) {
	args := os.Args[1:]
	os.Args = os.Args[:1]
	testing.Init()
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{
		Name: "testground", F: func(t *testing.T) { os.Exit(program(t, more, args)) },
	}}, nil, nil)
}

// program is a run in its own process, or whatever the user wants.
func program(t *testing.T, more []Command, args []string) int {
	if len(args) > 0 && args[0] == ChildCommand {
		return child(t, args[1:], os.Stdout, os.Stderr)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	self, err := os.Executable()
	if err != nil {
		fmt.Fprintln(os.Stderr, "testground:", err)
		return ExitFailed
	}
	c := CLI{Out: os.Stdout, Errs: os.Stderr, Child: []string{self, ChildCommand}, terminal: isTerminal(os.Stderr), Stall: stallTime, More: more}
	return c.Do(ctx, args)
}

// CLI is what commands need of the world.
type CLI struct {
	Out, Errs io.Writer
	Child     []string // begins the command line of a run's process
	terminal  bool     // errs is one
	// stall is how long the clock may go on while a network's time stands still:
	// then something runs in circles, or waits for what the bubble does not see.
	Stall time.Duration
	More  []Command     // beside the simulator's own
	built *exactProgram // for exact runs; nil: is built for each
}

// Command is a word of the command line.
type Command struct {
	Name, Doc string
	Do        func(context.Context, CLI, []string) error
}

func (c CLI) commands() []Command {
	method := func(do func(CLI, context.Context, []string) error) func(context.Context, CLI, []string) error {
		return func(ctx context.Context, c CLI, args []string) error { return do(c, ctx, args) }
	}
	return append([]Command{
		{"list", "list the scenarios and their parameters", method(CLI.list)},
		{"run", "run SCENARIO, with -peers, -seed, -set name=value, -out DIR, -report FILE.html", method(CLI.run)},
		{"sweep", "run SCENARIO for all combinations of -vary name=a,b and -seeds; show medians", method(CLI.sweep)},
		{"replay", "repeat a run that -out saved, given its folder or run.json", method(CLI.replay)},
		{"compare", "show two or more saved runs side by side", method(CLI.compare)},
	}, c.More...)
}

// Do runs a command line and returns its exit code.
func (c CLI) Do(ctx context.Context, args []string) int {
	if len(args) == 0 || args[0] == "help" || args[0] == "-h" || args[0] == "-help" || args[0] == "--help" {
		c.usage()
		return ExitUsage
	}
	var names []string
	for _, a := range c.commands() {
		if a.Name == args[0] {
			return c.exit(ctx, a.Do(ctx, c, args[1:]))
		}
		names = append(names, a.Name)
	}
	return c.exit(ctx, Usagef("no command %q; did you mean %s?", args[0], scenario.Nearest(args[0], names)))
}

func (c CLI) usage() {
	fmt.Fprintln(c.Errs, "testground simulates networks of p2pnode nodes in virtual time.")
	fmt.Fprintln(c.Errs)
	for _, a := range c.commands() {
		fmt.Fprintf(c.Errs, "    %-8s %s\n", a.Name, a.Doc)
	}
	fmt.Fprintln(c.Errs, "\nRun testground COMMAND -h for its flags. docs/simulation.md is the guide.")
}

func (c CLI) exit(ctx context.Context, err error) int {
	var usage usageError
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, flag.ErrHelp): // package flag has told
		return ExitUsage
	}
	fmt.Fprintln(c.Errs, "testground:", err)
	switch {
	case errors.As(err, &usage):
		return ExitUsage
	case ctx.Err() != nil:
		return exitInterrupted
	default:
		return ExitFailed
	}
}

// usageError is a mistake on the command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usagef returns an error that ends the program with ExitUsage.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// Parse reads flags that stand before, between or behind other arguments, which it
// returns.
func (c CLI) Parse(flags *flag.FlagSet, args []string) ([]string, error) {
	flags.SetOutput(io.Discard) // of one mistake, one line
	var rest []string
	for {
		switch err := flags.Parse(args); {
		case errors.Is(err, flag.ErrHelp):
			fmt.Fprintf(c.Errs, "Flags of testground %s:\n", flags.Name())
			flags.SetOutput(c.Errs)
			flags.PrintDefaults()
			return nil, err
		case err != nil:
			return nil, Usagef("%s: %s", flags.Name(), suggest(flags, err.Error()))
		case flags.NArg() == 0:
			return rest, nil
		}
		rest, args = append(rest, flags.Arg(0)), flags.Args()[1:]
	}
}

// suggest adds the flag that was probably meant.
func suggest(flags *flag.FlagSet, text string) string {
	name, ok := strings.CutPrefix(text, "flag provided but not defined: -")
	if !ok {
		return text
	}
	var names []string
	flags.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	return fmt.Sprintf("no flag -%s; did you mean -%s?", name, scenario.Nearest(name, names))
}
