// Command crdt benchmarks p2pnode's documents against other CRDT libraries and prints a Markdown
// table. The libraries do the same work in turn, with each repetition in its own process. In the parent folder:
//
//	go run ./crdt                      all measurements
//	go run ./crdt -only apply -n 9     those with "apply" in their name, nine times
//	go run ./crdt -private -n 9        private documents beside version 1
//	go run ./crdt -before OLD          an older build of this program in the rivals' place
//
// The rivals are go-ds-crdt, and Yjs, Loro and Automerge in Node.js, which npm installs from this
// folder's lockfile. A wrong text or a missing key fails the row; package crdttest tests merging itself.
//
// Figures hold only for the machine that measured them; ratios transfer better than times.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// repetitionsMin is how many repetitions a median needs to be worth printing.
const repetitionsMin = 5

// main runs everything as a test, because only a test may enter a synctest bubble. Package
// testing must not see the arguments.
func main() {
	args := os.Args[1:]
	os.Args = os.Args[:1]
	testing.Init()
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{
		Name: "versus", F: func(t *testing.T) { os.Exit(program(t, args)) },
	}}, nil, nil)
}

func program(t *testing.T, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if len(args) > 0 && args[0] == childWord {
		err = child(t, args[1:], os.Stdout)
	} else {
		err = run(ctx, args)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "versus crdt:", err)
		return 1
	}
	return 0
}

// versus is one run of the comparison.
type versus struct {
	n      int
	self   string // this program
	node   string
	traces string // folder
	script string // rivals.mjs
	dir    string // for everything temporary
	log    io.Writer
	saved  map[string]result // of what was saved, by command
}

func run(ctx context.Context, args []string) (err error) {
	v := &versus{log: os.Stderr, saved: make(map[string]result)}
	flags := flag.NewFlagSet("crdt", flag.ContinueOnError)
	flags.StringVar(&v.node, "node", "node", "Node.js, version 26 or newer")
	only := flags.String("only", "", "run only measurements with this `text` in their names; | separates alternatives")
	skip := flags.String("skip", "", "leave out this `rival`, such as the slow Automerge")
	out := flags.String("out", "", "also write the table to this Markdown `file`, whose \"## \" sections are kept")
	before := flags.String("before", "", "an older build of this `program`, which takes the rivals' place")
	private := flags.Bool("private", false, "compare private documents with version 1 instead")
	flags.IntVar(&v.n, "n", repetitionsMin, "repetitions")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if v.n < 1 {
		return errors.New("-n: at least one repetition")
	}
	top, err := process.ModuleRoot(ctx)
	if err != nil {
		return err
	}
	v.traces = os.Getenv("EDITING_TRACES")
	if v.traces == "" {
		return errors.New("set EDITING_TRACES to the folder of the public editing traces; docs/develop/testing.md says where to get them")
	}
	v.script = filepath.Join(top, "testground", "internal", "bench", "rivals", "crdt", "rivals.mjs")
	if v.self, err = os.Executable(); err != nil {
		return err
	}
	if v.dir, err = os.MkdirTemp("", "p2pnode-versus-crdt"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(v.dir)) }()
	if *private {
		return v.compareVersions(ctx, *only, os.Stdout)
	}
	chosen := choose(v.measures(), *only)
	if len(chosen) == 0 {
		return fmt.Errorf("-only: no measure with %q in its name", *only)
	}
	if *only+*skip != "" && *out != "" {
		return errors.New("-out: with -only or -skip, it would lack the other measures")
	}
	for _, m := range chosen {
		m.ways = slices.DeleteFunc(m.ways, func(w way) bool { return w.who == *skip })
	}
	if *before != "" {
		dir := filepath.Join(v.dir, "before")
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		for _, m := range chosen {
			m.pair(*before, dir)
		}
	}
	if err := v.install(ctx, chosen); err != nil {
		return err
	}
	head := v.heading(ctx, *only) // the load is that before the run
	failed := v.runAll(ctx, chosen)
	page := markdown(head, chosen)
	fmt.Print(page)
	if *out != "" && ctx.Err() == nil {
		failed = errors.Join(failed, report.ReplaceHead(*out, page))
	}
	return failed
}

// choose are the measures with a text in their names.
func choose(all []*measure, only string) []*measure {
	return slices.DeleteFunc(all, func(m *measure) bool { return !selects(only, m.name) })
}

// selects reports whether a name contains one of the alternatives of -only.
func selects(only, name string) bool {
	return slices.ContainsFunc(strings.Split(only, "|"), func(text string) bool { return strings.Contains(name, text) })
}

// install has npm install the rivals, unless they are there or do not take part.
func (v *versus) install(ctx context.Context, chosen []*measure) error {
	dir := filepath.Dir(v.script)
	_, err := os.Stat(filepath.Join(dir, "node_modules"))
	needed := slices.ContainsFunc(chosen, func(m *measure) bool {
		return slices.ContainsFunc(m.ways, func(w way) bool { return w.words[0] == v.node })
	})
	if err == nil || !needed {
		return nil
	}
	v.logf("npm ci …")
	cmd := exec.CommandContext(ctx, "npm", "ci", "--no-audit", "--no-fund")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("install rivals: %w\n%s", err, out)
	}
	return nil
}

// runAll takes the measures one after the other. One that fails says so in the table, and the
// others are taken.
func (v *versus) runAll(ctx context.Context, chosen []*measure) error {
	var failed error
	for _, m := range chosen {
		start := time.Now()
		v.logf("%s …", m.name)
		if m.err = v.take(ctx, m); m.err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", m.name, m.err))
		}
		v.logf("%s took %s", m.name, time.Since(start).Round(time.Second))
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

func (v *versus) logf(format string, args ...any) {
	fmt.Fprintf(v.log, format+"\n", args...)
}
