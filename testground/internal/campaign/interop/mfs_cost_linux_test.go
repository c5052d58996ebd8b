package interop_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

var (
	mfsCopies = flag.Int("mfs.copies", 3000, "number of copies in TestMFSCopiesBesideKubo")
	mfsPath   = flag.String("mfs.path", "/folder/file-%d.txt", "their paths")
)

// cpu returns the CPU time of the daemon.
func (p *peer) cpu(t *testing.T) time.Duration {
	var now syscall.Timespec
	clock := uintptr(^p.pid<<3 | 2) // as clock_getcpuclockid makes it
	if _, _, err := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clock, uintptr(unsafe.Pointer(&now)), 0); err != 0 {
		t.Fatal(err)
	}
	return time.Duration(now.Nano())
}

// written returns the bytes that the daemon has sent to the disk.
func (p *peer) written(t *testing.T) (size int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.pid))
	_, value, _ := strings.Cut(string(text), "\nwrite_bytes:")
	if _, err := fmt.Sscan(value, &size); err != nil {
		t.Fatal(err)
	}
	return size
}

// copyCost is the CPU time of all copies with the last flush, and the mean of one around a tenth and at the end.
type copyCost struct {
	all, early, late time.Duration
	root             string
}

func measureCopies(t *testing.T, daemon *peer, addr string, flush bool) (cost copyCost) {
	call := func(format string, args ...any) string {
		answer := callFiles(t, addr, fmt.Sprintf(format, args...), []byte("content"))
		if answer == "refused" {
			t.Fatalf("%s refuses %s", daemon.name, fmt.Sprintf(format, args...))
		}
		return answer
	}
	call("mkdir?parents=true&arg=%s", filepath.Dir(*mfsPath))
	call("write?create=true&arg=/source")
	var source struct{ Hash string }
	if err := json.Unmarshal([]byte(call("stat?arg=/source")), &source); err != nil {
		t.Fatal(err)
	}
	n, written, after := *mfsCopies, daemon.written(t), []time.Duration{daemon.cpu(t)}
	for i := range n {
		call("cp?flush=%t&arg=/ipfs/%s&arg=%s", flush, source.Hash, fmt.Sprintf(*mfsPath, i))
		after = append(after, daemon.cpu(t))
	}
	cost.root = call("flush")
	cost.all = daemon.cpu(t) - after[0]
	half := n / 30
	cost.early, cost.late = (after[n/10+half]-after[n/10-half])/time.Duration(2*half), (after[n]-after[n-2*half])/time.Duration(2*half)
	t.Logf("%-7s flush=%-5t %6.2f s of CPU, %6.1f MiB written; copy %d: %d µs, copy %d: %d µs", daemon.name, flush, cost.all.Seconds(),
		float64(daemon.written(t)-written)/(1<<20), n/10, cost.early.Microseconds(), n, cost.late.Microseconds())
	return cost
}

// copyRoundsMax bounds the repetitions of a measurement. Other programs slow a processor down by up to a half, and
// never speed it up, so a figure that seems too high is measured again and the lowest counts.
const copyRoundsMax = 3

func TestMFSCopiesBesideKubo(t *testing.T) {
	for _, flush := range []bool{false, true} {
		t.Run(fmt.Sprint("flush=", flush), func(t *testing.T) {
			kubo := startKubo(t, "kubo", "test", [2]string{"Internal.MFSNoFlushLimit", "0"}) // or it refuses the 257th
			want := measureCopies(t, kubo, filesAddr(t, kubo), flush)
			got := measureOurCopies(t, flush)
			if got.root != want.root {
				t.Errorf("the root is %s, and Kubo's %s", got.root, want.root)
			}
			for round := 1; round < copyRoundsMax && got.excess(want, flush) != ""; round++ {
				again := measureOurCopies(t, flush)
				got.all = min(got.all, again.all)
				got.early = min(got.early, again.early)
				got.late = min(got.late, again.late)
			}
			if excess := got.excess(want, flush); excess != "" {
				t.Error(excess)
			}
		})
	}
}

func measureOurCopies(t *testing.T, flush bool) copyCost {
	ours := &peer{name: "p2pnode", binary: *ourBinary, args: []string{"--repo", filepath.Join(t.TempDir(), "repo")}}
	return measureCopies(t, ours, filesClient(t, ours).addr, flush)
}

// excess says which goal a cost misses, or returns "".
func (c copyCost) excess(kubo copyCost, flush bool) string {
	switch {
	case c.all > kubo.all:
		return "the copies cost more than in Kubo"
	case flush && c.late > 2*c.early:
		return "a late copy costs more than twice an early one"
	}
	return ""
}
