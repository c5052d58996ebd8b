package unixfs_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func TestFetchRoundTrips(t *testing.T) {
	const rtt = 50 * time.Millisecond
	m := newMemory()
	root := smallFiles(t, m, 100, 100, 1000)
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var last unixfs.Totals
		totals, err := unixfs.Fetch(t.Context(), &slow{g: m, latency: fixed(rtt)}, root.Cid, unixfs.FetchOptions{
			WindowBlocks: 20000, Progress: func(p unixfs.Totals) { last = p },
		})
		if err != nil || totals.Blocks != 10_101 || last != totals {
			t.Errorf("%+v, %+v, %v", totals, last, err)
		}
		if took := time.Since(start); took > 3*rtt {
			t.Errorf("%v", took)
		}
	})
}

func TestFetchVisitsOnce(t *testing.T) {
	m := newMemory()
	tree := build.NewTree(m, build.Options{})
	for i := range 50 {
		path := fmt.Sprintf("d%d/f", i)
		must.Get(tree.File(t.Context(), path, bytes.NewReader(make([]byte, 5<<20)), 0, time.Time{}))
	}
	root := must.Get(tree.Finish(t.Context(), nil))
	s := &slow{g: m, latency: fixed(0)}
	totals, err := unixfs.Fetch(t.Context(), s, root.Cid, unixfs.FetchOptions{})
	if asked, _ := s.counts(); err != nil || totals.Blocks != 4 || asked != 4 { // root, directory, file, chunk
		t.Errorf("%+v, %d Gets, %v", totals, asked, err)
	}
	if totals, err = unixfs.Fetch(t.Context(), s, root.Cid, unixfs.FetchOptions{Depth: 2}); err != nil || totals.Blocks != 2 {
		t.Errorf("to a depth of 2: %+v, %v", totals, err)
	}
}
