//go:build unix

package live

import (
	"context"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
)

var versionsFlag = flag.Int("live.versions", 0, "versions of TestUsageLevelsOff, such as 50000")

const (
	levelFolders = 10
	levelFiles   = 10 // in each folder
	// levelSamples is the number of measurements in a run. A mean of levelWindow of them evens out the collections.
	levelSamples, levelWindow = 100, 10
	// growthMax bounds the usage at the end, as a multiple of that halfway.
	growthMax = 1.1
	// followerHome is the variable that makes the test's process the follower.
	followerHome = "P2PNODE_TEST_FOLLOWER_HOME"
)

// An order has the follower update all folders. The first has the tickets.
type order struct {
	Tickets []string
	Measure bool
}

// usage is what one side takes, in bytes.
type usage struct{ Disk, Heap float64 }

func usageOf(home string) usage {
	runtime.GC()
	runtime.GC() // the first only moves the pools' content aside
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)

	var disk int64
	_ = filepath.WalkDir(home, func(dir string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() { // files come and go meanwhile
			taken, _ := volume.Taken(dir)
			disk += taken
		}
		return nil
	})
	return usage{float64(disk), float64(memory.HeapAlloc)}
}

func openNodeIn(t *testing.T, home string) *node.Node {
	o := node.Options{Repo: filepath.Join(home, "repo"), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Network: "live-test", NoMDNS: true, NoNATTraversal: true}
	n := must.Get(node.Open(t.Context(), o))
	t.Cleanup(func() { n.Close() })
	return n
}

func inEachFolder(f func(i int)) {
	var running sync.WaitGroup
	for i := range levelFolders {
		running.Go(func() { f(i) })
	}
	running.Wait()
}

// Each side is a process with a repo on disk. The follower applies every version, and neither side pauses between two.
func TestUsageLevelsOff(t *testing.T) {
	if home := os.Getenv(followerHome); home != "" {
		obeyOrders(t, home)
		return
	}
	if *versionsFlag < levelFolders*levelSamples {
		t.Skip("takes many minutes; run it with go run ./testground campaign levels")
	}

	home := must.Get(filepath.EvalSymlinks(t.TempDir()))
	publishers, tickets := openPublishers(t, home)
	update := startFollowerProcess(t)
	writeAll := func(round int) { inEachFolder(func(i int) { writeRound(publishers[i].o.Watch.Path, round) }) }
	writeAll(1)
	update(order{Tickets: tickets})

	var samples [2][]usage // of the publisher and the follower
	rounds := *versionsFlag / levelFolders
	for round := 1; round <= rounds; round++ {
		inEachFolder(func(i int) { publishRound(t.Context(), publishers[i], round) })
		writeAll(round + 1) // these files settle while the follower works
		measure := round%(rounds/levelSamples) == 0
		followed := update(order{Measure: measure})
		if measure {
			samples[0], samples[1] = append(samples[0], usageOf(home)), append(samples[1], followed)
		}
		if measure && len(samples[0])%levelWindow == 0 {
			t.Logf("%d versions: publisher %v; follower %v", round*levelFolders, meanOf(samples[0]), meanOf(samples[1]))
		}
	}

	if testing.Short() {
		t.Skip("the usage is not judged, since a short run ends while the repos still fill")
	}
	for i, side := range []string{"publisher", "follower"} {
		all, half := samples[i], samples[i][:len(samples[i])/2]
		t.Logf("%s: last samples %v and %v", side, half[len(half)-1], all[len(all)-1])
		before, after := meanOf(half), meanOf(all)
		if after.Disk > growthMax*before.Disk || after.Heap > growthMax*before.Heap {
			t.Errorf("%s: %v after half of the versions, and %v after all", side, before, after)
		}
	}
}

func (u usage) String() string {
	return fmt.Sprintf("disk %.1f MB, heap %.1f MB", u.Disk/1e6, u.Heap/1e6)
}

// meanOf returns the mean of the last window.
func meanOf(samples []usage) (mean usage) {
	for _, u := range samples[len(samples)-levelWindow:] {
		mean.Disk += u.Disk / levelWindow
		mean.Heap += u.Heap / levelWindow
	}
	return mean
}

func openPublishers(t *testing.T, home string) (publishers []*Publisher, tickets []string) {
	client := control.Local(control.New(openNodeIn(t, home), control.Options{}))
	t.Cleanup(func() { client.Close() })
	events := new(watch.Queue)
	for i := range levelFolders {
		dir := filepath.Join(home, fmt.Sprint(i))
		must.Do(os.Mkdir(dir, 0o777))
		for round := 1 - levelFiles; round <= 0; round++ {
			writeRound(dir, round)
		}

		p := must.Get(OpenPublisher(PublishOptions{
			Client: client, Repo: home, Events: events, Warn: t.Logf, Note: t.Logf,
			Add:   control.AddOptions{Share: &control.ShareOptions{Live: dir}},
			Watch: scan.Watch{Source: scan.Source{Path: dir}},
		}))
		t.Cleanup(func() { p.Close() })
		publishers = append(publishers, p)
		tickets = append(tickets, must.Get(p.Publish(t.Context())).Ticket)
	}
	return publishers, tickets
}

// writeRound replaces one file, adds one and deletes one.
func writeRound(dir string, round int) {
	for _, name := range []string{"replaced", fmt.Sprint(round)} {
		text := strings.Repeat(fmt.Sprintln(dir, name, round), 20)
		must.Do(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	_ = os.Remove(filepath.Join(dir, fmt.Sprint(round-levelFiles))) // the first rounds find none
}

// publishRound publishes a change after one scan. If its files are too recent for that, Publish awaits them.
func publishRound(ctx context.Context, p *Publisher, round int) {
	if now := must.Get(p.begin(ctx)); now.Find(fmt.Sprint(round)).Stamp != (scan.Stamp{}) {
		must.Get(p.add(ctx, *now))
	} else {
		must.Get(p.Publish(ctx))
	}
}

// startFollowerProcess returns a function that has an order carried out.
func startFollowerProcess(t *testing.T) func(order) usage {
	answers, answering, err := os.Pipe()
	must.Do(err)
	cmd := exec.Command(os.Args[0], "-test.run", t.Name(), "-test.timeout", "0")
	cmd.Env = append(os.Environ(), followerHome+"="+t.TempDir())
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.ExtraFiles = []*os.File{answering}
	orders := must.Get(cmd.StdinPipe())
	must.Do(errors.Join(cmd.Start(), answering.Close()))
	t.Cleanup(func() { must.Do(errors.Join(orders.Close(), cmd.Wait(), answers.Close())) })

	send, receive := gob.NewEncoder(orders), gob.NewDecoder(answers)
	return func(o order) (u usage) {
		must.Do(errors.Join(send.Encode(o), receive.Decode(&u)))
		return u
	}
}

// obeyOrders follows all folders on one node, as folders run does.
func obeyOrders(t *testing.T, home string) {
	n := openNodeIn(t, home)
	var followers []*Follower
	collector := &Collector{Mark: filepath.Join(home, "collected")}
	collector.Versions = func(context.Context) (roots []cid.Cid, _ error) {
		for _, f := range followers {
			if root, err := cid.Decode(f.Board.Read().Version); err == nil {
				roots = append(roots, root)
			}
		}
		return roots, nil
	}

	receive, send := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.NewFile(3, "answers"))
	for o := (order{}); receive.Decode(&o) == nil; o = (order{}) {
		for i, text := range o.Tickets {
			m := must.Get(mirror.Open(filepath.Join(home, fmt.Sprint(i)), mirror.Options{TrashMax: 100 << 10}))
			t.Cleanup(func() { m.Close() })
			followers = append(followers, &Follower{
				Node: n, Mirror: m, Ref: text, Board: new(Board), Collector: collector,
				OnUpdate: func(node.Version, extract.Result, bool) {},
			})
			during(t, func(ctx context.Context) error { // as in Run
				for range n.Follow(ctx, text) {
				}
				return nil
			})
		}

		inEachFolder(func(i int) { must.Get(followers[i].Once(t.Context())) })
		var u usage
		if o.Measure {
			u = usageOf(home)
		}
		must.Do(send.Encode(u))
	}
}
