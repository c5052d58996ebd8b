//go:build campaign

package growth

import (
	"crypto/rand"
	"flag"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

var size = flag.Int("growth.n", 40, "items of each kind before it grows tenfold")

// A cost has a count for each unit.
type cost [len(units)]int64

var units = [...]string{"blocks read", "keys read", "allocations"}

// roundsMax bounds the repetitions of the table. Background work adds to a count, so a row's cost is its
// lowest, and a row that seems to have grown is measured again.
const roundsMax = 8

// world is the node under test, "self", and its peers.
type world struct {
	t     *testing.T
	dir   string
	peers map[string]*daemon
	vars  map[string]string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, dir: t.TempDir(), peers: make(map[string]*daemon), vars: make(map[string]string)}
	own, friends := t.TempDir(), t.TempDir()
	t.Cleanup(w.stopAll)
	w.start("self", node.Options{Repo: own})
	w.start("friend", node.Options{Repo: friends, KeepFor: []peer.ID{w.peers["self"].ID()}})
	w.start("self", node.Options{Repo: own, KeepFor: []peer.ID{w.peers["friend"].ID()}, Relay: true})
	site, err := w.filler().version(t.Context())
	must.Succeed(t, err)
	w.vars["site"] = site.String()
	for _, name := range []string{"team", "album"} {
		_, err = w.filler().createDoc(t.Context(), name)
		must.Succeed(t, err)
	}
	subscribed := make(chan struct{}) // a publisher would wait for a subscriber
	messages := w.peers["friend"].Subscribe(t.Context(), "news", func() { close(subscribed) })
	go messages(func(node.TopicMessage, error) bool { return true })
	<-subscribed
	return w
}

func (w *world) filler() filler { return filler{w.peers["self"].Node, w.dir} }

// start replaces a peer.
func (w *world) start(name string, o node.Options) {
	w.stop(name)
	d := start(w.t, o)
	w.peers[name], w.vars[name] = d, d.ID().String()
	if !o.Offline {
		w.vars[name+"Addr"] = d.Addrs()[0]
	}
}

func (w *world) stopAll() {
	for name := range w.peers {
		w.stop(name)
	}
}

func (w *world) stop(name string) {
	if d := w.peers[name]; d != nil {
		delete(w.peers, name)
		d.stop(w.t)
	}
}

// awaitIdle returns when no other goroutine has work, so that a row pays for its own background work.
func awaitIdle() {
	busy := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}, {Name: "/sched/goroutines/not-in-go:goroutines"}}
	for idle, began := 0, time.Now(); idle < 3 && time.Since(began) < 10*time.Second; idle++ {
		time.Sleep(time.Microsecond) // the scheduler polls the sockets only when all goroutines wait
		if metrics.Read(busy); busy[0].Value.Uint64()+busy[1].Value.Uint64() > 0 {
			idle = -1
		}
	}
}

// counts returns the reads of the node, and the allocations of the process.
func (w *world) counts() (c cost) {
	awaitIdle()
	if self := w.peers["self"]; self != nil {
		c[0], c[1] = adapter.Of(self.Node).Reads()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	c[2] = int64(m.Mallocs)
	return c
}

func (w *world) measure(r row) cost {
	run := func() error { return w.call(r) }
	if strings.HasPrefix(r.target, "start") {
		o := w.peers["self"].options
		o.Offline = r.target == "start-offline"
		w.stop("self")
		run = func() error { w.start("self", o); return nil }
	}
	before := w.counts()
	if err := run(); err != nil {
		w.t.Errorf("%s: %v", r, err)
	}
	c := w.counts()
	for unit := range c {
		c[unit] -= before[unit]
	}
	return c
}

// round runs the rows, and returns their lowest costs so far.
func (w *world) round(rows []row, lowest []cost) (costs []cost) {
	w.vars["round"] = strings.ToLower(rand.Text())
	w.start("guest", node.Options{})
	for i, r := range rows {
		c := w.measure(r)
		for unit := range c {
			if lowest != nil {
				c[unit] = min(c[unit], lowest[i][unit])
			}
		}
		costs = append(costs, c)
	}
	if w.t.Failed() {
		w.t.FailNow()
	}
	return costs
}

// settle repeats the rows while their costs are suspect, and returns the lowest.
func (w *world) settle(rows []row, suspect func([]cost) []string) []cost {
	costs := w.round(rows, w.round(rows, nil))
	for i := 2; i < roundsMax && suspect(costs) != nil; i++ {
		costs = w.round(rows, costs)
	}
	return costs
}

// excesses describes the rows whose cost has grown more than it may. If later has the costs beside as much new content
// again, the growth must go on. A single step is a timer's work that has moved from one row to another.
func excesses(rows []row, kind string, before, after, later []cost) (list []string) {
	added := int64(9 * *size)
	// A read for every second new item fails, as do two allocations for each. Badger allocates more for a key in a
	// table than for one in memory, hence the factor.
	slack := cost{added / 2, added / 2, 2 * added}
	for i, r := range rows {
		factor := int64(2)
		if r.mayDependOn(kind) {
			factor = 13
		}
		for unit, name := range units {
			goesOn := later == nil || 2*(later[i][unit]-after[i][unit]) > after[i][unit]-before[i][unit]
			if r.peer == "self" && goesOn && after[i][unit] > factor*before[i][unit]+slack[unit] {
				list = append(list, fmt.Sprintf("%s: %d %s, and %d beside ten times the %s", r, before[i][unit], name, after[i][unit], kind))
			}
		}
	}
	return list
}

// grow runs the rows while each kind in turn grows from N to 10 N.
func grow(t *testing.T, rows []row, kinds ...string) {
	w := newWorld(t)
	for _, kind := range kinds {
		must.Succeed(t, w.filler().add(t.Context(), kind, *size))
	}
	before := w.round(rows, w.round(rows, nil))
	var failures []string
	for _, kind := range kinds {
		must.Succeed(t, w.filler().add(t.Context(), kind, 9**size))
		after := w.settle(rows, func(after []cost) []string { return excesses(rows, kind, before, after, nil) })
		if suspects := excesses(rows, kind, before, after, nil); suspects != nil {
			t.Log("adding more to confirm:", suspects)
			must.Succeed(t, w.filler().add(t.Context(), kind, 9**size))
			later := w.settle(rows, func(later []cost) []string { return excesses(rows, kind, before, after, later) })
			failures, after = append(failures, excesses(rows, kind, before, after, later)...), later
		}
		before = after
	}
	for _, f := range failures {
		t.Error(f)
	}
	for i, r := range rows {
		t.Logf("%7d  %s", before[i], r)
	}
}

func TestGrowth(t *testing.T) {
	testbed.Nightly(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // no goroutine runs beside awaitIdle
	if runtime.GOOS == "linux" && volume.CheckSpace("/dev/shm", 2<<30) == nil {
		t.Setenv("TMPDIR", "/dev/shm") // syncs are not counted, and would take most of the time
	}
	rows := readTable(t)
	devices := slices.IndexFunc(rows, func(r row) bool { return strings.HasPrefix(r.target, "device/") })
	starts := slices.IndexFunc(rows, func(r row) bool { return strings.HasPrefix(r.target, "start") })
	kinds := []string{"pins", "versions", "shares", "files", "in-place", "members", "attachments", "documents"}
	t.Run("node", func(t *testing.T) { grow(t, rows[:starts], kinds...) })
	t.Run("start", func(t *testing.T) { grow(t, rows[starts:devices], kinds...) })
	// Each link lengthens the documents' history, so each round has a new node.
	t.Run("devices", func(t *testing.T) {
		rows := rows[devices:]
		round := func(count int, lowest []cost) []cost {
			w := newWorld(t)
			defer w.stopAll()
			// The guest is the first peer, so all provider records would go out during the join. Shares always have one.
			w.start("self", node.Options{Repo: w.peers["self"].options.Repo, NoProvide: true})
			for _, kind := range []string{"pins", "files", "in-place"} {
				must.Succeed(t, w.filler().add(t.Context(), kind, count))
			}
			return w.round(rows, lowest)
		}
		before, after := round(*size, nil), round(10**size, nil)
		for i := 1; i < roundsMax && excesses(rows, "content", before, after, nil) != nil; i++ {
			after = round(10**size, after)
		}
		t.Log(before, after)
		for _, f := range excesses(rows, "content", before, after, nil) {
			t.Error(f)
		}
	})
}
