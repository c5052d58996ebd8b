//go:build linux && (amd64 || arm64)

// Engines compares bbolt, Pebble and Badger as the engine of a node's state, and prints a Markdown table.
//
//	go run . [-rows sweep,power,flips,rate,memory,erase,size] [-v]
//
// The engines run unpatched and unguarded, in child processes. The rows rate, memory and erase use the disk of TMPDIR;
// the others use /dev/shm. Power cuts need root. Releases have no cgo, and Pebble allocates differently with it, so set
// CGO_ENABLED=0. A mount namespace that another program makes during the cuts keeps the dead disk mounted and ends the
// run; unshare -m prevents that.
//
// The program is a module of its own, so that p2pnode does not depend on bbolt.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

// A bench measures one engine.
type bench struct {
	engine   string
	self     string // the path of this program
	scratch  string // an empty folder in memory
	seed     uint64
	patience time.Duration
	log      *log.Logger
}

// A cell is an engine's value in a row.
type cell struct{ row, value string }

func main() {
	inject.Enter()
	if len(os.Args) > 4 && os.Args[1] == childArgument {
		report(runChild(os.Args[2], os.Args[3], os.Args[4], os.Args[5:]))
		return
	}
	b := bench{log: log.New(io.Discard, "", 0)}
	rows := flag.String("rows", "sweep,power,flips,rate,memory,erase,size", "the groups of rows to measure")
	verbose := flag.Bool("v", false, "log each trial")
	flag.Uint64Var(&b.seed, "seed", 1, "the seed of the flips and the cuts")
	flag.DurationVar(&b.patience, "patience", 10*time.Second, "the time after which a trial counts as a hang")
	flag.Parse()
	if *verbose {
		b.log.SetOutput(os.Stderr)
	}
	if err := b.printTable(strings.Split(*rows, ",")); err != nil {
		log.Fatal(err)
	}
}

func (b bench) printTable(groups []string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	b.self, err = os.Executable()
	if err != nil {
		return err
	}
	engines := []string{"bbolt", "Pebble", "Badger"}
	fmt.Printf("| seed %d | %s |\n|---|--:|--:|--:|\n", b.seed, strings.Join(engines, " | "))
	for _, group := range groups {
		var columns [][]cell
		for _, name := range engines {
			b.engine = name
			b.log.SetPrefix(name + " ")
			cells, err := b.measure(ctx, group)
			if err != nil {
				return fmt.Errorf("measure %s of %s: %w", group, name, err)
			}
			columns = append(columns, cells)
		}
		for i, c := range columns[0] {
			fmt.Printf("| %s | %s | %s | %s |\n", c.row, c.value, columns[1][i].value, columns[2][i].value)
		}
	}
	return nil
}

func (b bench) measure(ctx context.Context, group string) (cells []cell, err error) {
	b.scratch, err = os.MkdirTemp("/dev/shm", "engines")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(b.scratch)
	switch group {
	case "sweep":
		return b.sweep(ctx)
	case "power":
		return b.power(ctx)
	case "flips":
		return b.flip(ctx)
	case "size":
		return b.size(ctx)
	case "rate", "memory", "erase":
		return b.cost(ctx, group)
	}
	return nil, fmt.Errorf("find the rows %q: -help lists them", group)
}
