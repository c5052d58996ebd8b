package fetch_test

import (
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// twins begins sessions 1 and 2 for two files with the same first leaf, each at its own seed. It counts how often that
// leaf is sent. The reader has the roots, so no leaf is pushed.
func (w *world) twins() (files [2]*exchangetest.File, seeds [2]*exchangetest.Node, copies *int) {
	copies = new(int)
	for i := range files {
		files[i] = w.File(100, 3*(200<<10), 200<<10)
		files[i].Leaves[0] = files[0].Leaves[0]
		seeds[i] = w.seed(files[i])
		watch(seeds[i], func(a swarm.Serve) {
			if slices.Contains(a.Cids, files[0].Leaves[0].Cid()) {
				*copies++
			}
		})
		w.reader.Keep(files[i].Root)
		w.reader.Step(fetch.DAG{Session: uint64(i + 1), Root: files[i].Root.Cid()})
	}
	return files, seeds, copies
}

func TestALeafOfTwoDAGsIsFetchedOnce(t *testing.T) {
	w := newWorld(t)
	files, _, copies := w.twins()
	var sessions []uint64
	watch(w.reader, func(a fetch.Deliver) {
		if a.Block.Cid() == files[0].Leaves[0].Cid() {
			sessions = append(sessions, a.Sessions...)
		}
	})

	w.await(2*time.Second, append(files[0].Cids(), files[1].Cids()...)...)
	w.Run(time.Second, nil)
	if *copies != 1 || len(sessions) == 0 {
		t.Errorf("the leaf was sent %d times, and delivered to the sessions %v", *copies, sessions)
	}
	for _, session := range []uint64{1, 2} {
		if p := w.reader.Downloads.Progress(session); p.Leaves != 3 || p.Missing != 0 {
			t.Errorf("session %d: %+v, want it complete", session, p)
		}
	}
}

func TestALeafOfTwoDAGsOutlivesTheDownloadThatAsked(t *testing.T) {
	w := newWorld(t)
	files, seeds, _ := w.twins()
	first := -1
	for i, seed := range seeds {
		watch(seed, func(a swarm.Serve) {
			if slices.Contains(a.Numbers, 0) && first < 0 {
				first = i
			}
		})
	}
	if !w.Run(time.Second, func() bool { return first >= 0 }) {
		t.Fatal("the leaf was not requested")
	}

	w.reader.Step(fetch.Close{Session: uint64(first + 1)})
	w.await(2*time.Second, files[1-first].Cids()...)
}
