package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/measure"
	"github.com/p2pnode/p2pnode/testground/process"
	"github.com/p2pnode/p2pnode/testground/procs"
	"github.com/p2pnode/p2pnode/testground/reach"
)

// reach has files go from one home to another, through routers of all kinds, and shows how long people
// wait.
func (c cli) reach(ctx context.Context, args []string) (err error) {
	t, err := c.parseTour(args)
	if err != nil {
		return err
	}
	t.bench.Dir, err = os.MkdirTemp("", "testground-reach-")
	if err != nil {
		return fmt.Errorf("make a folder for daemons: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(t.bench.Dir)) }()
	for n := range cmp.Or(t.runs, keptMax) {
		for _, l := range t.legs {
			for _, program := range l.programs() {
				if ctx.Err() == nil && (n == 0 || !l.once) {
					t.one(ctx, c, l, program, n+1)
				}
			}
		}
	}
	return t.end(c.out)
}

// tour is the trials as they were ordered, and what came of them.
type tour struct {
	legs      []leg
	runs      int
	only      string
	out, keep string // keep is a folder of results; empty: none
	bench     reach.Bench

	results map[string][]reach.Result // by leg and program
	failed  []error
}

const (
	reachRTT  = 40 * time.Millisecond
	reachUp   = 50_000_000 // bits per second
	reachDown = 100_000_000

	keptMax = 20 // runs of a row that are shown
)

func (c cli) parseTour(args []string) (*tour, error) {
	t := &tour{results: make(map[string][]reach.Result)}
	t.bench = reach.Bench{Binaries: make(map[string]string), RTT: reachRTT, Up: reachUp, Down: reachDown}
	var ours, kubo string
	flags := flag.NewFlagSet("reach", flag.ContinueOnError)
	flags.IntVar(&t.runs, "runs", 3, "`times` that each exchange is made; 0 makes none, and shows those that are kept")
	flags.StringVar(&t.only, "only", "", "rows with this `text` in their names")
	flags.StringVar(&t.out, "out", "", "Markdown `file`, in which the section is replaced, or added")
	flags.StringVar(&t.keep, "keep", "", "`folder` of results: runs that are there are not made again")
	flags.StringVar(&ours, "daemon", "", "p2pnode `file` (default: build it)")
	flags.StringVar(&kubo, "kubo", "", "Kubo `file` (default: build it); none: without Kubo")
	rest, err := c.parse(flags, args)
	if err != nil {
		return nil, err
	}
	t.bench.Binaries[reach.Ours], t.bench.Binaries[reach.Kubo] = ours, kubo
	for _, l := range legs() {
		if strings.Contains(l.name, t.only) && !(l.mixed && kubo == "none") {
			l.alone = l.alone || kubo == "none"
			t.legs = append(t.legs, l)
		}
	}
	switch {
	case len(rest) > 0:
		return nil, usageError{fmt.Errorf("reach: unexpected %q", rest[0])}
	case len(t.legs) == 0:
		return nil, usageError{fmt.Errorf("reach: no row has %q in its name", t.only)}
	case t.runs < 0 || t.runs == 0 && t.keep == "":
		return nil, usageError{fmt.Errorf("-runs: %d, want 1 at least, or 0 and -keep", t.runs)}
	case t.keep != "":
		if err := os.MkdirAll(t.keep, 0o777); err != nil {
			return nil, usageError{fmt.Errorf("-keep: %w", err)}
		}
	}
	return t, nil
}

// one makes a run, unless it is kept.
func (t *tour) one(ctx context.Context, c cli, l leg, program string, n int) {
	name := fmt.Sprintf("%s, %s, %d", l.name, program, n)
	file := filepath.Join(t.keep, strings.ReplaceAll(name, "→", "to")+".json")
	var r reach.Result
	err := errors.New("nothing is kept")
	if t.keep != "" {
		err = readJSON(file, &r)
	}
	if err != nil {
		if t.runs == 0 {
			return
		}
		if r, err = t.run(ctx, l, program); err == nil && t.keep != "" {
			err = measure.WriteFile(file, func(w io.Writer) error { return json.NewEncoder(w).Encode(r) })
		}
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		t.failed = append(t.failed, fmt.Errorf("%s: %w", name, err))
		fmt.Fprintf(c.errs, "%s: %v\n", name, err)
	default:
		t.results[l.name+program] = append(t.results[l.name+program], r)
		fmt.Fprintf(c.errs, "%s: %s\n", name, l.tell(r))
	}
}

func readJSON(file string, to any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

func (t *tour) run(ctx context.Context, l leg, program string) (reach.Result, error) {
	needed := []string{program}
	if l.mixed {
		needed = append(needed, reach.Kubo)
	}
	for _, p := range needed {
		if t.bench.Binaries[p] != "" {
			continue
		}
		binary, err := buildProgram(ctx, t.bench.Dir, p)
		if err != nil {
			return reach.Result{}, err
		}
		t.bench.Binaries[p] = binary
	}
	return l.trial(program).Run(ctx, t.bench)
}

// buildProgram builds one of the programs that are compared into a folder.
func buildProgram(ctx context.Context, dir, program string) (binary string, err error) {
	if program == reach.Kubo {
		return process.BuildKubo(ctx, dir)
	}
	return procs.Build(ctx, dir)
}

// end shows the table, and fails if a run of ours could not be made.
func (t *tour) end(out io.Writer) error {
	text := t.section()
	if _, err := io.WriteString(out, text); err != nil {
		return err
	}
	if t.out != "" {
		t.failed = append(t.failed, replaceSection(t.out, reachTitle, text))
	}
	return errors.Join(t.failed...)
}
