// Command versus benchmarks p2pnode against Kubo, croc, libtorrent, Syncthing, rsync and curl, and prints Markdown tables. They do the
// same work in turn, with new repos each time. In the parent folder:
//
//	go run ./versus                          all that this machine can run
//	go run ./versus -run add,gateway -n 5    two scenarios, five times
//	go run ./versus -scale                   also a file of 10 GiB
//	go run ./versus -before OLD -run add     an older p2pnode in Kubo's and croc's place
//	go run ./versus -run lines -cells 7      one cell of the matrix of bad lines
//	go run ./versus -run versions -pair A,B  updates beside rsync, also from file or folder A to B
//
// The wide-area, swarm, live and versions rows use emulated links in network namespaces, and croc runs in a namespace
// without a route out. These rows need root on Linux.
//
// Kubo has its defaults, the profile "test" and no routing, so the daemons know only each other.
// Without routing it asks all peers, as it does in a private network. Where Kubo has a usual and a
// better way, the table shows both and the goal refers to the better one. Figures hold only for the
// machine that measured them.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

const stepMax = 10 * time.Minute // for any one step; a step that takes longer has gone wrong

// versus is one run of the comparison.
type versus struct {
	ours, kubo side
	croc       string // binary; built on first use if empty
	dir        string // for everything temporary
	n          int
	size       int64         // of the large file, bytes
	cids       int           // to provide
	patience   time.Duration // with Kubo's usual way
	idle       time.Duration // before a daemon counts as idle
	wan        wide
	queues     string        // of the routers in a swarm
	rows       regexp.Regexp // selects among those of links, lines, neighbour, crowd, versions and gateway
	rivals     string        // on links and in crowds
	linkMiB    int64
	cells      []int       // seeds of lines
	together   int         // cells that run at once
	seed       uint64      // of the pairs of versions
	named      [][2]string // the paths of further pairs
	table      table
	log        io.Writer
}

type scenario struct {
	name string
	run  func(*versus, context.Context) error
}

var scenarios = []scenario{
	{"add", (*versus).add},
	{"loopback", (*versus).loopback},
	{"inplace", (*versus).inPlace},
	{"small", (*versus).small},
	{"files", (*versus).files},
	{"changed", (*versus).changed},
	{"wan", (*versus).overWAN},
	{"links", (*versus).overLinks},
	{"lines", (*versus).overLines},
	{"neighbour", (*versus).neighbour},
	{"paths", (*versus).lossyPaths},
	{"crowd", (*versus).crowd},
	{"live", (*versus).liveEdits},
	{"livecrowd", (*versus).liveCrowd},
	{"liveidle", (*versus).liveIdle},
	{"livemany", (*versus).liveMany},
	{"versions", (*versus).versions},
	{"gateway", (*versus).gateway},
	{"mount", (*versus).mount},
	{"rpc", (*versus).rpc},
	{"memory", (*versus).memory},
	{"provide", (*versus).provide},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "versus:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 2 && (args[0] == streamServ || args[0] == streamRead) {
		return stream(ctx, args)
	}
	v := &versus{log: os.Stderr}
	flags := flag.NewFlagSet("versus", flag.ContinueOnError)
	ourBinary := flags.String("p2pnode", "", "p2pnode binary (default: build it)")
	kuboBinary := flags.String("kubo", "", "Kubo binary (default: build it)")
	flags.StringVar(&v.croc, "croc", "", "croc binary (default: build it)")
	before := flags.String("before", "", "an older p2pnode `binary` that takes the place of Kubo, croc and Syncthing")
	only := flags.String("run", "", "scenarios to run, of add,loopback,inplace,small,files,changed,wan,links,lines,neighbour,paths,crowd,live,livecrowd,liveidle,livemany,versions,gateway,mount,rpc,memory,provide (default: all)")
	out := flags.String("out", "", "also write the table to this Markdown `file`, whose \"## \" sections are kept")
	scale := flags.Bool("scale", false, "also send a file of ten times the size")
	sizeMiB := flags.Int64("size", 1024, "size of the large file in MiB")
	flags.IntVar(&v.n, "n", 3, "repetitions")
	flags.IntVar(&v.cids, "cids", 100_000, "number of CIDs to provide")
	flags.DurationVar(&v.patience, "patience", 240*time.Second, "longest wait for small files by croc and by Kubo's usual way, which are tried once")
	flags.DurationVar(&v.idle, "idle", 10*time.Second, "time after which a daemon counts as idle")
	flags.DurationVar(&v.wan.rtt, "wan-rtt", 50*time.Millisecond, "round-trip time of the wide area")
	flags.Float64Var(&v.wan.mbit, "wan-mbit", 100, "rate of the wide area in Mbit/s")
	flags.StringVar(&v.queues, "queues", "100ms,50ms,300ms,500ms", "lengths of the routers' queues in a swarm; Kubo, which needs minutes, gets only the first")
	flags.Int64Var(&v.linkMiB, "link-size", 20, "size in MiB of the file that is sent over links")
	flags.TextVar(&v.rows, "rows", regexp.MustCompile(""), "`regexp` that selects the rows of links, lines, neighbour, crowd, versions and gateway")
	flags.StringVar(&v.rivals, "rivals", "bbr,croc,kubo,syncthing,libtorrent", "rivals on links and in crowds")
	cells := flags.String("cells", "1-60", "`seeds` of the cells of lines, such as 7 or 1-20,33")
	flags.IntVar(&v.together, "together", 8, "number of cells of lines that run at once")
	flags.Uint64Var(&v.seed, "seed", 1, "seed of the generated pairs of versions")
	flags.Func("pair", "two files or folders `OLD,NEW` that versions also sends, under the name of NEW; repeatable", v.addPair)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if v.n < 1 || v.cids < 1 || v.together < 1 {
		return errors.New("-n, -cids and -together: at least 1")
	}
	v.size = *sizeMiB << 20
	chosen, err := choose(*only)
	if err != nil {
		return err
	}
	if v.cells, err = parseSeeds(*cells); err != nil {
		return err
	}
	if *scale {
		chosen = append(slices.Clip(chosen), scenario{"scale", (*versus).scale})
	}
	if v.dir, err = os.MkdirTemp("", "p2pnode-versus"); err != nil {
		return err
	}
	defer os.RemoveAll(v.dir)
	if err := v.build(ctx, *ourBinary, *kuboBinary, *before, *only != "versions" || *scale); err != nil {
		return err
	}
	if err := v.unload(ctx); err != nil {
		return err
	}
	failed := v.runAll(ctx, chosen)
	page := v.table.markdown(heading(ctx, v, flags))
	fmt.Print(page)
	if *out != "" {
		if err := os.MkdirAll(filepath.Dir(*out), 0o755); err != nil {
			return err
		}
		failed = errors.Join(failed, report.ReplaceHead(*out, page))
	}
	return failed
}

func choose(only string) ([]scenario, error) {
	if only == "" {
		return scenarios, nil
	}
	var chosen []scenario
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-run: no scenario %q", name)
		}
		chosen = append(chosen, scenarios[i])
	}
	return chosen, nil
}

// runAll runs the scenarios one after the other. One that fails leaves a note, and the others run.
func (v *versus) runAll(ctx context.Context, chosen []scenario) error {
	var failed error
	for _, s := range chosen {
		start := time.Now()
		v.logf("%s …", s.name)
		if err := s.run(v, ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", s.name, err))
			first, _, _ := strings.Cut(err.Error(), "\n")
			v.table.note("**%s failed:** %s", s.name, first)
		}
		v.logf("%s took %s", s.name, time.Since(start).Round(time.Second))
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

func (v *versus) logf(format string, args ...any) {
	fmt.Fprintf(v.log, format+"\n", args...)
}

// unload drops both programs from the page cache. Linux keeps a file that has just been linked in larger pages, which
// adds up to 17 MB to the resident set of its processes.
func (v *versus) unload(ctx context.Context) error {
	if runtime.GOOS != "linux" {
		return nil
	}
	return errors.Join(evict(ctx, v.ours.binary), evict(ctx, cmp.Or(v.kubo.binary, v.ours.binary)))
}

// build builds the binaries that were not given.
func (v *versus) build(ctx context.Context, ours, kubo, before string, needsKubo bool) (err error) {
	if ours == "" {
		if ours, err = process.Build(ctx, v.dir); err != nil {
			return err
		}
	}
	if before != "" {
		v.ours, v.kubo, v.table.paired = p2pnodeSide(ours), p2pnodeSide(before), true
		v.kubo.name = "before"
		return nil
	}
	if kubo == "" && needsKubo {
		if kubo, err = external.BuildKubo(ctx, v.dir); err != nil {
			return err
		}
	}
	v.ours, v.kubo = p2pnodeSide(ours), kuboSide(kubo)
	return nil
}
