package bench

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// exchange runs the trials with p2pnode and its rivals, for every seed, and shows the results as tables.
func exchange(ctx context.Context, c runner.CLI, args []string) error {
	b := benchmark{ran: make(map[string]report.Run)}
	var out string
	var rivals bool
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&b.seeds, "seeds", "1..5", "`range` of seeds; each client runs once per seed")
	flags.StringVar(&b.only, "only", "", "run only trials with this `text` in their names")
	flags.StringVar(&out, "out", "", "write the section into this Markdown `file`")
	flags.BoolVar(&b.force, "force", false, "run even if memory may run out")
	flags.BoolVar(&rivals, "rivals", true, "run boxo too, which takes most of the time")
	runner.NetFlag(flags, &b.net)
	err := c.ParseFlags(flags, args)
	if err != nil {
		return err
	}
	b.from, b.to, err = runner.ParseRange("seeds", b.seeds)
	if err != nil {
		return err
	}

	for _, ch := range chapters() {
		b.tables = append(b.tables, table{ch, report.NewTable(ch.columns()...)})
		for _, t := range ch.trials {
			if !strings.Contains(t.name, b.only) {
				continue
			}
			if !rivals {
				t.rivals = nil
			}
			if err := try(ctx, c, &b, t); err != nil {
				return err
			}
			if out == "" {
				continue
			}
			if err := report.ReplaceSection(out, benchTitle, b.section()); err != nil { // after each trial, so that an interruption loses little
				return err
			}
		}
	}

	if len(b.ran) == 0 {
		return runner.Usagef("bench: no trial with %q in its name", b.only)
	}
	if out == "" {
		_, err = io.WriteString(c.Out, b.section())
	}
	return errors.Join(append(b.failed, err)...)
}

// benchmark holds the settings and results of the trials.
type benchmark struct {
	seeds, only string
	from, to    uint64 // of the seeds
	net         string // of the trials that need no particular one
	force       bool
	ran         map[string]report.Run // by their commands, because many trials share runs
	tables      []table
	failed      []error
}

// table holds the results of a chapter's trials.
type table struct {
	chapter
	*report.Table
}

const benchTitle = "## Results"

// try runs one trial with all clients and seeds, and its reference runs.
func try(ctx context.Context, c runner.CLI, b *benchmark, t trial) error {
	runs := make(map[string][]measure.Run)
	for _, client := range append([]string{scenario.Ours}, t.rivals...) {
		list, err := runSeeds(ctx, c, b, t.name+", "+client, t, t.peers, withClient(client, t.values))
		if err != nil {
			return err
		}
		runs[client] = list
	}
	if t.than != nil {
		list, err := runSeeds(ctx, c, b, t.name+", "+t.than.name, t, t.than.peers, t.than.values)
		if err != nil {
			return err
		}
		runs[reference] = list
	}
	last := &b.tables[len(b.tables)-1]
	last.Rows = append(last.Rows, last.line(t, runs))
	return nil
}

// runSeeds runs a trial's scenario with every seed, reusing earlier runs. It returns only the runs that passed.
func runSeeds(ctx context.Context, c runner.CLI, b *benchmark, what string, t trial, peers int, values map[string]string) (list []measure.Run, err error) {
	scene, err := scenario.Find(t.scenario)
	if err != nil {
		return nil, err
	}
	for seed := b.from; seed <= b.to; seed++ {
		j := runner.Job{Scenario: scene, Peers: peers, Seed: seed, Values: values, Net: cmp.Or(t.net, b.net)}
		run, done := b.ran[j.String()]
		if !done {
			if err := errors.Join(j.Check(), c.Admit(j, runner.Outputs{Force: b.force}, 1)); err != nil {
				return nil, err
			}
			run, _ = c.Supervised(ctx, j, &runner.Progress{})
			fmt.Fprintf(c.Errs, "%-46s %s\n", what, runner.Line(run))
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			b.ran[j.String()] = run
			if err := runner.Failure(run); err != nil {
				b.failed = append(b.failed, fmt.Errorf("%s, seed %d: %w", what, seed, err))
			}
		}
		if runner.Failure(run) == nil {
			list = append(list, run.Run)
		}
	}
	return list, nil
}

// section is the tables in Markdown.
func (b *benchmark) section() string {
	command := onNet("go run ./testground bench -seeds "+b.seeds, b.net)
	if b.only != "" {
		command += fmt.Sprintf(" -only %q", b.only)
	}
	var s strings.Builder
	fmt.Fprintf(&s, "%s\n\nMedians, and the worst in brackets: `%s`\n", benchTitle, command)
	for _, t := range b.tables {
		if len(t.Rows) > 0 {
			fmt.Fprintf(&s, "\n### %s\n%s", t.title, t.Table)
		}
	}
	return s.String() + report.Failures("Failed:", b.failed...)
}
