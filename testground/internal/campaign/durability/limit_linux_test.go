//go:build campaign

package durability_test

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node"
)

var loadFlag = flag.Duration("durability.load", 0, "run TestStorageLimit for this long, with a limit of 1 GiB")

// TestStorageLimit puts a daemon with storage_max, alone on a 2 GiB file system, under mixed load. A cycle
// writes as much as the limit, and every second one starts with a backup. The file system never holds more
// than the limit, no request fails, and every pin is read back before it is removed or the test ends.
func TestStorageLimit(t *testing.T) {
	if !inside(t) {
		return
	}
	count, rnd := replayable(t, 2, 20)
	limit := int64(node.StorageMaxMin)
	if *loadFlag > 0 {
		limit = 1 << 30
	}
	d := newDisk(t)
	peak := watchUsage(t, d.Dir)
	source, c := newCampaign(t, filepath.Join(t.TempDir(), "source")), newCampaign(t, filepath.Join(d.Dir, "repo"))
	daemon(t, source)
	c.Node.Args = []string{"--storage-max", fmt.Sprint(limit), "--bootstrap", source.Node.Addr()}
	daemon(t, c)
	l := &load{node: dial(t, c.Node), source: dial(t, source.Node), gateway: c.Node.Gateway(), limit: limit, rnd: rnd, requests: map[string]int{}}
	saved, began := t.TempDir(), time.Now()
	for cycle := range int64(count) {
		var backup errgroup.Group
		if cycle%2 == 1 {
			backup.Go(func() error { _, err := c.Node.Command(t.Context(), "backup", saved); return err })
		}
		for l.written < (cycle+1)*limit {
			if err := l.burst(t.Context()); err != nil {
				t.Fatalf("cycle %d: %v\n%s", cycle, err, c.Node.Tail())
			}
			done := float64(l.written) / float64(int64(count)*limit)
			<-time.After(time.Until(began.Add(time.Duration(done * float64(*loadFlag))))) // spreads the load
		}
		if err := backup.Wait(); err != nil {
			t.Fatalf("cycle %d: %v", cycle, err)
		}
	}
	took := time.Since(began)
	stop(t, source)
	for _, f := range l.pins {
		if err := f.get(t.Context(), l.node); err != nil {
			t.Errorf("read pin %s: %v", f.cid, err)
		}
	}
	memory, err := c.Node.Memory()
	if err != nil {
		t.Error(err)
	}
	stop(t, c)
	checkAll(t, c)
	if out, err := c.Node.Command(t.Context(), "--repo", saved, "verify"); count > 1 && err != nil {
		t.Errorf("verify the last backup: %v\n%s", err, out)
	}
	if peak() > limit || peak() < limit*3/4 {
		t.Errorf("the repo took up to %d bytes, want close to %d and no more", peak(), limit)
	}
	t.Logf("seed %d: %d MiB written in %v; at most %d of %d MiB on disk; requests %v, the slowest %v; %d pins left; memory %+v",
		*seedFlag, l.written>>20, took.Round(time.Second), peak()>>20, limit>>20, l.requests, l.slowest.Round(time.Millisecond), len(l.pins), memory)
}

// watchUsage asks the kernel every 10 ms how much of a file system has been taken since the call.
// The function that it returns stops that, and returns the maximum in bytes.
func watchUsage(t *testing.T, dir string) func() int64 {
	t.Helper()
	empty, _, err := volume.Space(dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var (
		watching sync.WaitGroup
		peak     int64
	)
	watching.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			free, _, err := volume.Space(dir)
			if err != nil {
				t.Error(err)
				return
			}
			peak = max(peak, empty-free)
		}
	})
	t.Cleanup(watching.Wait)
	return func() int64 { cancel(); watching.Wait(); return peak }
}
