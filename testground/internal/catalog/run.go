package catalog

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

const (
	// nightly is the name of all nightly campaigns together.
	nightly = "nightly"
	// seedsPerSecond keeps the seeds of one night apart from those of the next.
	seedsPerSecond = 1000
	// stopMax is the time that an interrupted step gets before it is killed.
	stopMax = 30 * time.Second
)

// Commands are those that testground adds to the simulator's own.
func Commands() []runner.Command {
	return []runner.Command{{Name: "campaign", Do: do, Doc: "list the project's campaigns and benchmarks, or run NAME..."}}
}

func do(ctx context.Context, c runner.CLI, args []string) error {
	var s settings
	flags := flag.NewFlagSet("campaign", flag.ContinueOnError)
	flags.BoolVar(&s.short, "short", false, "run at the short size")
	flags.Uint64Var(&s.first, "seed", uint64(time.Now().Unix())*seedsPerSecond, "first seed; a new one if omitted")
	dry := flags.Bool("n", false, "print the commands, and run none")
	debian := flags.Bool("debian", false, "print the Debian packages that the campaigns need, and run none")
	names, err := c.Parse(flags, args)
	if err != nil {
		return err
	}
	if err := s.locate(ctx); err != nil {
		return err
	}

	if len(names) == 0 {
		return list(c.Out, table(s))
	}
	chosen, err := choose(table(s), names)
	if err != nil {
		return runner.Usagef("%w", err)
	}
	if *debian {
		var needs []need
		for _, c := range chosen {
			needs = append(needs, c.needs...)
		}
		_, err := fmt.Fprintln(c.Out, debianPackages(needs))
		return err
	}
	if err := os.MkdirAll(filepath.Join(s.root, "dist"), 0o777); err != nil {
		return err
	}
	return batch{settings: s, dry: *dry, out: c.Out, errs: c.Errs}.runAll(ctx, chosen)
}

func list(out io.Writer, all []campaign) error {
	for _, c := range all {
		mark := " "
		if c.nightly {
			mark = "*"
		}
		fmt.Fprintf(out, "%s %-15s %s\n", mark, c.name, c.doc)
		if len(c.needs) > 0 {
			fmt.Fprintf(out, "  %-15s needs %s\n", "", describe(c.needs))
		}
	}
	_, err := fmt.Fprintf(out, "\nThe name %s runs all that have a star.\n", nightly)
	return err
}

// choose returns the named campaigns in that order, each once.
func choose(all []campaign, names []string) (chosen []campaign, err error) {
	add := func(c campaign) {
		if !slices.ContainsFunc(chosen, func(other campaign) bool { return other.name == c.name }) {
			chosen = append(chosen, c)
		}
	}
	for _, name := range names {
		if _, err := scenario.Lookup("campaign", name, append(slices.Clone(all), campaign{name: nightly}), func(c campaign) string { return c.name }); err != nil {
			return nil, err
		}
		for _, c := range all {
			if c.name == name || (c.nightly && name == nightly) {
				add(c)
			}
		}
	}
	return chosen, nil
}

func describe(needs []need) string {
	var names []string
	for _, n := range needs {
		names = append(names, n.name)
	}
	return strings.Join(names, ", ")
}

func debianPackages(needs []need) string {
	var names []string
	for _, n := range needs {
		if n.debian != "" && !slices.Contains(names, n.debian) {
			names = append(names, n.debian)
		}
	}
	return strings.Join(names, " ")
}

// A batch runs campaigns one after the other.
type batch struct {
	settings
	dry       bool // it only prints their commands
	out, errs io.Writer
}

// runAll ends with a summary. It fails unless every campaign has run and passed.
func (b batch) runAll(ctx context.Context, campaigns []campaign) error {
	summary := tabwriter.NewWriter(b.out, 0, 0, 2, ' ', 0)
	var rows, missed []string
	for _, c := range campaigns {
		fmt.Fprintf(b.out, "\n== %s: %s\n", c.name, c.doc)
		began, result := time.Now(), "passed"
		if err := b.run(ctx, c); err != nil {
			result = err.Error()
			missed = append(missed, c.name)
			fmt.Fprintf(b.errs, "%s: %s\n", c.name, result)
		}
		rows = append(rows, fmt.Sprintf("%s\t%v\t%s\n", c.name, time.Since(began).Round(time.Second), strings.ReplaceAll(result, "\n", "\n\t\t")))
	}

	if !b.dry {
		fmt.Fprintf(summary, "\n== %s size, -seed %d\n%s", pick(b.settings, "short", "full"), b.first, strings.Join(rows, ""))
	}
	if err := summary.Flush(); err != nil {
		return err
	}
	if len(missed) > 0 {
		return fmt.Errorf("%d of %d campaigns did not pass: %s", len(missed), len(campaigns), strings.Join(missed, ", "))
	}
	return nil
}

func (b batch) run(ctx context.Context, c campaign) error {
	if ctx.Err() != nil {
		return errors.New("not run: interrupted")
	}
	if err := checkNeeds(c.needs); err != nil && !b.dry {
		return err
	}

	err := b.runSteps(ctx, c)
	for _, s := range c.cleanup {
		err = errors.Join(err, b.runStep(context.WithoutCancel(ctx), s))
	}
	return err
}

func checkNeeds(needs []need) error {
	lacking := slices.DeleteFunc(slices.Clone(needs), func(n need) bool { return n.isMet() })
	if len(lacking) == 0 {
		return nil
	}
	if packages := debianPackages(lacking); packages != "" {
		return fmt.Errorf("not run: this machine lacks %s; on Debian: apt-get install %s", describe(lacking), packages)
	}
	return fmt.Errorf("not run: this machine lacks %s", describe(lacking))
}

func (b batch) runSteps(ctx context.Context, c campaign) error {
	for _, s := range c.setup {
		if err := b.runStep(ctx, s); err != nil {
			return err
		}
	}
	steps, err := c.allSteps(ctx, b.root)
	for _, s := range steps {
		err = errors.Join(err, b.runStep(ctx, s))
		if ctx.Err() != nil {
			return errors.Join(err, errors.New("interrupted"))
		}
	}
	return err
}

func (b batch) runStep(ctx context.Context, s step) error {
	fmt.Fprintln(b.out, "$", s)
	if b.dry {
		return nil
	}

	cmd := exec.CommandContext(ctx, s.args[0], s.args[1:]...)
	cmd.Dir, cmd.Env = b.root, append(os.Environ(), s.env...)
	cmd.Stdout, cmd.Stderr = b.out, b.errs
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = stopMax
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("FAILED with %w: %s", err, s)
	}
	return nil
}
