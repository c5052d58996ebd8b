//go:build campaign

package growth

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

var (
	fullFiles = flag.Int("growth.files", 0, "run TestFullRepo with this many files in place, a tenth as many pins and a hundredth as many shares")
	fullDir   = flag.String("growth.dir", "", "keep the repos and files of TestFullRepo in this folder, and use them again")
)

// Goals for a full repo.
const (
	readyMax       = time.Second
	idleSizeMax    = 200e6
	restoreSizeMax = 500e6
	smallRatioMax  = 2  // of a small operation, to an empty repo
	wholeRatioMax  = 13 // of an operation on all content, to a tenth of it
)

const (
	// gcRatioRecorded is the result with which gc misses wholeRatioMax.
	gcRatioRecorded = 14.7
	// ratioNoise allows for the divisor, which is a single measurement of half a second.
	ratioNoise = 0.2
)

// TestFullRepo measures the CPU time of real processes, in an empty repo, a tenth of a full one and a full one.
func TestFullRepo(t *testing.T) {
	if *fullFiles == 0 {
		t.Skip("needs -growth.files")
	}
	binary, err := process.Build(t.Context(), t.TempDir())
	must.Succeed(t, err)
	repoDir, filesDir := *fullDir, *fullDir
	if *fullDir == "" {
		repoDir, filesDir = t.TempDir(), memoryDir(t)
	}

	var runs [3]map[string]float64
	for i, files := range []int{0, *fullFiles / 10, *fullFiles} {
		b := bench{t: t, P2PNode: &process.P2PNode{Binary: binary, Repo: fill(t, repoDir, filesDir, files)}, figures: make(map[string]float64)}
		b.run()
		runs[i] = b.figures
		t.Log(files, "files:", b.figures)
	}
	table := report.NewTable("Measurement", "Unit", "empty", "a tenth", "full", "goal")
	check := func(name, unit string, goal score.Goal) {
		table.Add(name, unit, report.Figure(runs[0][name]), report.Figure(runs[1][name]), report.Figure(runs[2][name]), goal.String())
		goal.Check(t, name, runs[2][name])
	}

	check("ready", "s", score.AtMost(readyMax.Seconds()))
	check("idle", "MB", score.AtMost(idleSizeMax/1e6))
	check("restore's peak", "MB", score.AtMost(restoreSizeMax/1e6))
	for _, name := range []string{"add", "share", "get", "withdraw"} {
		check(name, "ms", score.AtMost(smallRatioMax*runs[0][name]))
	}
	if testing.Short() {
		fmt.Print(table)
		t.Skip("the other ratios are not judged, since a tenth of a short run takes only milliseconds")
	}

	tenth := runs[1]
	check("gc", "s", score.AtMost(wholeRatioMax*tenth["gc"]).Recorded(gcRatioRecorded*tenth["gc"], ratioNoise))
	for _, name := range []string{"verify", "backup", "restore", "send"} {
		check(name, "s", score.AtMost(wholeRatioMax*tenth[name]))
	}
	fmt.Print(table)
}

// memoryDir returns a temporary folder in memory, for the files in place. On a disk the kernel may keep a tenth of them
// in its cache but not all, and an uncached file takes twice the CPU time to verify. The ratios would then measure the cache.
func memoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "p2pnode-growth")
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(dir)) })
	return dir
}

// fill returns a repo with files in place, whose pin is named "folder".
func fill(t *testing.T, repoDir, filesDir string, files int) (repo string) {
	if repo = filepath.Join(repoDir, fmt.Sprint(files), "repo"); node.CheckRepo(repo) == nil {
		return repo
	}
	n, err := node.Open(t.Context(), node.Options{Repo: repo, Offline: true})
	must.Succeed(t, err)
	f := filler{n, filesDir}
	must.Succeed(t, f.add(t.Context(), "pins", files/10))
	must.Succeed(t, f.add(t.Context(), "shares", files/100))
	_, err = f.folder(t.Context(), max(1, files), node.AddOptions{InPlace: true, Name: "folder"}, func(int) string { return rand.Text() })
	must.Succeed(t, err)
	must.Succeed(t, n.Close())
	return repo
}

// A bench measures one daemon.
type bench struct {
	*process.P2PNode
	t       *testing.T
	figures map[string]float64
}

func (b bench) run() {
	t, ctx, scratch := b.t, b.t.Context(), b.t.TempDir()
	began := time.Now()
	must.Succeed(t, b.Start(ctx))
	defer b.Stop()
	b.figures["ready"] = time.Since(began).Seconds()
	b.settle()
	b.figures["start"] = b.cpu()
	time.Sleep(10 * time.Second) // as long as in the campaign "versus", until a daemon counts as idle
	memory, err := b.Memory()
	must.Succeed(t, err)
	b.figures["idle"] = float64(memory.RSS) / 1e6

	friend := &process.P2PNode{Binary: b.Binary, Repo: filepath.Join(scratch, "friend")}
	must.Succeed(t, friend.Start(ctx))
	defer friend.Stop()
	must.Succeed(t, friend.Connect(ctx, b.Addr()))
	own, friends := dial(t, b.Repo), dial(t, friend.Repo)
	b.small(own, friends)

	for pin, err := range own.Pins(ctx) {
		if must.Succeed(t, err); pin.Name == "folder" {
			b.settle()
			before := b.cpu()
			_, err := friends.Pin(ctx, control.Ref{Ref: pin.Cid}, "", func(control.Progress) {})
			must.Succeed(t, err)
			b.figures["send"] = b.cpu() - before
		}
	}
	must.Succeed(t, friend.Stop())
	backup := filepath.Join(scratch, "backup")
	b.command("gc")
	b.command("verify")
	b.command("backup", backup)
	b.command("restore", backup, "--repo", filepath.Join(scratch, "restored"))
	must.Succeed(t, os.RemoveAll(scratch))
}

func dial(t *testing.T, repo string) *control.Client {
	c, err := control.Dial(t.Context(), repo)
	must.Succeed(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// small records the daemon's median CPU time for each small operation.
func (b bench) small(own, friends *control.Client) {
	t, ctx := b.t, b.t.Context()
	add := func(c *control.Client, share *control.ShareOptions) (ticket string) {
		item, err := c.AddFile(ctx, strings.NewReader(rand.Text()), control.AddOptions{Share: share})
		must.Succeed(t, err)
		return item.Ticket
	}
	samples := make(map[string]report.Sample)
	timed := func(name string, f func()) {
		before := b.cpu()
		f()
		samples[name] = append(samples[name], 1e3*(b.cpu()-before))
		b.figures[name] = samples[name].Median()
	}
	b.settle()
	for range 41 {
		var ticket string
		timed("add", func() { add(own, nil) })
		timed("share", func() { ticket = add(own, new(control.ShareOptions)) })
		timed("withdraw", func() { _, err := own.Withdraw(ctx, ticket); must.Succeed(t, err) })
		ticket = add(friends, new(control.ShareOptions))
		timed("get", func() {
			share, err := own.OpenTicket(ctx, ticket)
			must.Succeed(t, err)
			data, err := own.Cat(ctx, control.Ref{Ref: share.Cid}, 0, -1, "")
			must.Succeed(t, err)
			defer data.Close()
			_, err = io.CopyN(io.Discard, data, int64(len(rand.Text())))
			must.Succeed(t, err)
		})
	}
}

// command records the CPU time of a command and the daemon together, and the command's peak memory.
func (b bench) command(args ...string) {
	both := func() float64 {
		var children unix.Rusage
		must.Succeed(b.t, unix.Getrusage(unix.RUSAGE_CHILDREN, &children))
		return b.cpu() + time.Duration(children.Utime.Nano()+children.Stime.Nano()).Seconds()
	}
	b.settle()
	before := both()
	p, err := process.Start(b.t.Context(), process.Command{Path: b.Binary, Args: append([]string{"--repo", b.Repo}, args...), Stdout: io.Discard})
	must.Succeed(b.t, err)
	b.figures[args[0]+"'s peak"] = float64(awaitPeak(p)) / 1e6
	must.Succeed(b.t, p.Wait())
	b.figures[args[0]] = both() - before
}

// awaitPeak returns the peak memory of a process in bytes, as of just before its end. The figure of wait(2) would
// include the memory of this process, which a child shares until it executes its program.
func awaitPeak(p *process.Process) (peak int64) {
	for tick := time.Tick(50 * time.Millisecond); ; {
		if memory, err := p.Memory(); err == nil { // it fails once the process has ended
			peak = memory.Peak
		}
		select {
		case <-p.Done():
			return peak
		case <-tick:
		}
	}
}

// cpu returns the daemon's CPU time in seconds.
func (b bench) cpu() float64 { return must.Get(process.CPUTime(b.Pid())).Seconds() }

// settle waits until the daemon uses less than 1 % of a processor, or for five minutes.
func (b bench) settle() {
	for range 150 {
		before := b.cpu()
		if time.Sleep(2 * time.Second); b.cpu()-before < 0.02 {
			return
		}
	}
}
