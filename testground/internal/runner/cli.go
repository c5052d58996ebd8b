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
	"path/filepath"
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

// Main runs the testground program: the built-in scenarios, the simulator's commands, and the commands in more.
func Main(more ...Command) { CLI{More: more}.main() }

// MainOf runs a program that has scenarios of its own.
func MainOf(own []scenario.Scenario) {
	if len(own) == 0 {
		fmt.Fprintln(os.Stderr, "lab.Main: no scenario")
		os.Exit(ExitUsage)
	}
	CLI{own: own}.main()
}

// main makes a run's process a test, because only a test may enter a synctest bubble.
// Package testing must not see the arguments.
func (c CLI) main() {
	args := os.Args[1:]
	os.Args = os.Args[:1]
	c.Out, c.Errs = os.Stdout, os.Stderr
	if len(args) == 0 || args[0] != ChildCommand {
		os.Exit(c.parent(args))
	}
	testing.Init()
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{
		Name: "testground", F: func(t *testing.T) { os.Exit(c.child(t, args[1:])) },
	}}, nil, nil)
}

// parent is the process that the user has started.
func (c CLI) parent(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	self, err := os.Executable()
	if err != nil {
		return c.exit(ctx, err)
	}
	c.Child, c.terminal, c.Stall, c.source = []string{self, ChildCommand}, isTerminal(os.Stderr), stallTime, findSource()
	c.revision = c.source.revision()
	return c.Do(ctx, args)
}

// name returns the program's name, for messages.
func (c CLI) name() string {
	if c.own == nil {
		return "testground"
	}
	return filepath.Base(os.Args[0])
}

// CLI is the environment of the commands.
type CLI struct {
	Out, Errs io.Writer
	Child     []string // the start of the command line of a run's process
	terminal  bool     // whether Errs is a terminal
	// Stall is the real time for which simulated time may stand still. A longer pause means that a goroutine is
	// spinning, or waits for something outside the bubble.
	Stall time.Duration
	More  []Command // commands in addition to the simulator's own

	own      []scenario.Scenario // instead of the built-in ones
	source   source
	revision map[string]string // of the source
	exact    string            // this program with the patched runtime, once Prepared
}

// Command is a subcommand of the program.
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
	command, err := scenario.Lookup("command", args[0], c.commands(), func(a Command) string { return a.Name })
	if err != nil {
		return c.exit(ctx, usageError{err})
	}
	return c.exit(ctx, command.Do(ctx, c, args[1:]))
}

func (c CLI) usage() {
	fmt.Fprintln(c.Errs, c.name(), "simulates networks of peers in virtual time.")
	fmt.Fprintln(c.Errs)
	for _, a := range c.commands() {
		fmt.Fprintf(c.Errs, "    %-8s %s\n", a.Name, a.Doc)
	}
	fmt.Fprintf(c.Errs, "\nRun %s COMMAND -h for its flags. p2pnode's docs/guides/simulate.md is the guide.\n", c.name())
}

func (c CLI) exit(ctx context.Context, err error) int {
	var usage usageError
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, flag.ErrHelp): // the help is already printed
		return ExitUsage
	}
	fmt.Fprintln(c.Errs, c.name()+":", err)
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

// Parse parses flags before, between and after the other arguments, and returns those arguments.
func (c CLI) Parse(flags *flag.FlagSet, args []string) ([]string, error) {
	flags.SetOutput(io.Discard) // a mistake prints one line, not the whole usage
	var rest []string
	for {
		switch err := flags.Parse(args); {
		case errors.Is(err, flag.ErrHelp):
			fmt.Fprintf(c.Errs, "Flags of %s %s:\n", c.name(), flags.Name())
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

// ParseFlags is Parse for a command that takes no other arguments.
func (c CLI) ParseFlags(flags *flag.FlagSet, args []string) error {
	rest, err := c.Parse(flags, args)
	if len(rest) > 0 {
		return Usagef("%s: unexpected %q", flags.Name(), rest[0])
	}
	return err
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
