//go:build campaign

package interop_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var (
	mfsCopies = flag.Int("mfs.copies", 3000, "number of copies in the tests of MFSCopies")
	mfsPath   = flag.String("mfs.path", "/folder/file-%d.txt", "their paths")
)

// cpu returns the CPU time of the daemon.
func (p *peer) cpu() time.Duration { return must.Get(process.CPUTime(p.pid)) }

// written returns the bytes that the daemon has sent to the disk.
func (p *peer) written(t *testing.T) (size int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.pid))
	_, value, _ := strings.Cut(string(text), "\nwrite_bytes:")
	if _, err := fmt.Sscan(value, &size); err != nil {
		t.Fatal(err)
	}
	return size
}

// A copier copies one file to new paths in the MFS of a daemon.
type copier struct {
	t      *testing.T
	daemon *peer
	addr   string
	flush  bool
	source string // a CID
	copies int
}

func newCopier(t *testing.T, daemon *peer, addr string, flush bool) *copier {
	c := &copier{t: t, daemon: daemon, addr: addr, flush: flush}
	c.call("mkdir?parents=true&arg=" + filepath.Dir(*mfsPath))
	c.call("write?create=true&arg=/source")
	var source struct{ Hash string }
	if err := json.Unmarshal([]byte(c.call("stat?arg=/source")), &source); err != nil {
		t.Fatal(err)
	}
	c.source = source.Hash
	return c
}

func newOurCopier(t *testing.T, flush bool) *copier {
	ours := stoppedOurs(t)
	return newCopier(t, ours, filesClient(t, ours).addr, flush)
}

func (c *copier) call(query string) string {
	answer := callFiles(c.t, c.addr, query, []byte("content"))
	if answer == "refused" {
		c.t.Fatalf("%s refuses %s", c.daemon.name, query)
	}
	return answer
}

func (c *copier) copy(count int) {
	for range count {
		path := fmt.Sprintf(*mfsPath, c.copies)
		c.call(fmt.Sprintf("cp?flush=%t&arg=/ipfs/%s&arg=%s", c.flush, c.source, path))
		c.copies++
	}
}

// compareCopies lets both daemons make count copies and flush them, and returns their CPU times. Other programs
// change a processor's speed by up to a half within seconds, so the two take short turns.
func compareCopies(t *testing.T, count int, a, b *copier) (costA, costB time.Duration) {
	const turn = 10 // copies; all but the first find the processor's caches warm
	finish := func(c *copier, cpu time.Duration, written int64) time.Duration {
		c.call("flush")
		cost := c.daemon.cpu() - cpu
		mib := float64(c.daemon.written(t)-written) / (1 << 20)
		t.Logf("%-7s copies %4d to %4d: %6.2f s of CPU, %6.1f MiB written", c.daemon.name, c.copies-count, c.copies, cost.Seconds(), mib)
		return cost
	}
	cpuA, writtenA := a.daemon.cpu(), a.daemon.written(t)
	cpuB, writtenB := b.daemon.cpu(), b.daemon.written(t)
	for left := count; left > 0; left -= turn {
		a.copy(min(turn, left))
		b.copy(min(turn, left))
	}
	return finish(a, cpuA, writtenA), finish(b, cpuB, writtenB)
}

func TestMFSCopiesBesideKubo(t *testing.T) {
	for _, flush := range []bool{false, true} {
		t.Run(fmt.Sprint("flush=", flush), func(t *testing.T) {
			daemon := startKubo(t, "kubo", "test", [2]string{"Internal.MFSNoFlushLimit", "0"}) // or it refuses the 257th
			kubo := newCopier(t, daemon, filesAddr(t, daemon), flush)
			ours := newOurCopier(t, flush)
			ourCost, kuboCost := compareCopies(t, *mfsCopies, ours, kubo)
			if ourCost > kuboCost {
				t.Error("the copies cost more than in Kubo")
			}
			if got, want := ours.call("flush"), kubo.call("flush"); got != want {
				t.Errorf("the root is %s, and Kubo's %s", got, want)
			}
		})
	}
}

// The last copies are compared with those around a tenth of the way.
func TestMFSCopiesStayCheap(t *testing.T) {
	sample := *mfsCopies / 15
	late := newOurCopier(t, true)
	late.copy(*mfsCopies - sample)
	early := newOurCopier(t, true)
	early.copy(*mfsCopies/10 - sample/2)
	earlyCost, lateCost := compareCopies(t, sample, early, late)
	if lateCost > 2*earlyCost {
		t.Error("a late copy costs more than twice an early one")
	}
}
