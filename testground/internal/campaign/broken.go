package campaign

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"

	bugs "github.com/p2pnode/p2pnode/internal/testbed/broken"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// broken builds the simulator with one seeded mistake at a time, and checks that each is found by a run that passes
// without it.
func broken(ctx context.Context, c runner.CLI, args []string) error {
	var only string
	set := flag.NewFlagSet("broken", flag.ContinueOnError)
	set.StringVar(&only, "only", "", "check only the mistakes with these comma-separated `names`")
	if err := c.ParseFlags(set, args); err != nil {
		return err
	}
	list, err := chooseBugs(only)
	if err != nil {
		return err
	}

	root, err := bugs.Root(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "testground-broken-")
	if err != nil {
		return fmt.Errorf("broken: %w", err)
	}
	defer os.RemoveAll(dir)

	c.Stall = min(c.Stall, soakStall)
	whole := make(map[string]report.Run) // runs without a mistake, by their command
	var missed []error
	for _, b := range list {
		find := func() error { return breakOnce(ctx, c, b, root, dir, whole) }
		if b.Test != "" {
			find = func() error { return breakTest(ctx, c, b, root, dir) }
		}
		if err := find(); err != nil {
			missed = append(missed, fmt.Errorf("%s: %w", b.Name, err))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}

	fmt.Fprintf(c.Out, "%d of %d mistakes were found\n", len(list)-len(missed), len(list))
	return errors.Join(missed...)
}

func chooseBugs(only string) ([]bugs.Bug, error) {
	all := bugs.All()
	if only == "" {
		return all, nil
	}
	var chosen []bugs.Bug
	for name := range strings.SplitSeq(only, ",") {
		b, err := scenario.Lookup("mistake", name, all, func(b bugs.Bug) string { return b.Name })
		if err != nil {
			return nil, runner.Usagef("broken: %w", err)
		}
		chosen = append(chosen, b)
	}
	return chosen, nil
}

// breakOnce builds a mistake and runs it until it is found.
func breakOnce(ctx context.Context, c runner.CLI, b bugs.Bug, root, dir string, whole map[string]report.Run) error {
	binary, err := b.Build(ctx, root, dir)
	if err != nil {
		return err
	}
	defer os.Remove(binary)
	j, err := bugJob(b)
	if err != nil {
		return err
	}
	for tries := max(b.Tries, 1); tries > 0 && ctx.Err() == nil; tries-- {
		found, err := breakSeed(ctx, c, b, j, binary, whole)
		if found || err != nil {
			return err
		}
		j.Seed++
	}
	return errors.New("the mistake was not found")
}

// breakTest runs a mistake's test without and with it.
func breakTest(ctx context.Context, c runner.CLI, b bugs.Bug, root, dir string) error {
	said, err := b.RunTest(ctx, root, "")
	if err == nil && said != "" {
		err = fmt.Errorf("the run also fails without the mistake: %s", said)
	}
	if err == nil {
		said, err = b.RunTest(ctx, root, dir)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "%-22s %s of %s\n    %s\n", b.Name, b.Test, b.Package, b.Doc)
	if shows, err := regexp.Compile(b.Shows); err != nil || said == "" || !shows.MatchString(said) {
		return fmt.Errorf("the mistake was not found: want %q, got %q", b.Shows, said)
	}
	return nil
}

// breakSeed runs a mistake's job without and with it.
func breakSeed(ctx context.Context, c runner.CLI, b bugs.Bug, j runner.Job, binary string, whole map[string]report.Run) (found bool, err error) {
	run, known := whole[j.String()]
	if !known {
		run, _ = c.Supervised(ctx, j, &runner.Progress{})
		whole[j.String()] = run
	}
	if run.Result != measure.Passed {
		return false, fmt.Errorf("the run also fails without the mistake: %w", runner.Failure(run))
	}
	mistaken := c
	mistaken.Child = []string{binary, runner.ChildCommand}
	run, _ = mistaken.Supervised(ctx, j, &runner.Progress{})
	fmt.Fprintf(c.Out, "%-22s %s\n    %s\n    %s\n", b.Name, runner.Line(run), b.Doc, firstLine(run.Error))
	if run.Result == measure.Passed {
		return false, nil
	}
	if shows, err := regexp.Compile(b.Shows); err != nil || !shows.MatchString(run.Error+run.Trace) {
		return true, fmt.Errorf("the failure is not %q but: %w", b.Shows, runner.Failure(run))
	}
	return true, nil
}

func bugJob(b bugs.Bug) (runner.Job, error) {
	s, err := scenario.Find(b.Scenario)
	if err != nil {
		return runner.Job{}, err
	}
	// The seeds were chosen because they show their mistakes with the timing of this network.
	j := runner.Job{Scenario: s, Peers: b.Peers, Seed: b.Seed, Values: maps.Clone(b.Set), Net: sim.NameMem}
	return j, j.Check()
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
