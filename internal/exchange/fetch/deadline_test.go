package fetch_test

import (
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

func TestBackoffGrowsUntilADelivery(t *testing.T) {
	w := newWorld(t)
	seed := w.seed()
	var requests []time.Duration
	watch(w.reader, func(a swarm.Send) {
		for _, f := range a.Frames {
			if _, ok := f.(frame.Request); ok {
				requests = append(requests, w.Elapsed())
			}
		}
	})
	var fails bool // the seed's writes seem to succeed, and nothing arrives
	seed.Do = func(action any) {
		if a, ok := action.(swarm.Serve); ok && fails {
			w.After(0, func() { seed.Step(swarm.Served{Peer: a.Peer, Seq: a.Seq}) })
			return
		}
		seed.Carry(action)
	}

	// pauses returns the times between the requests for a leaf that comes only after n failures.
	pauses := func(session uint64, n int) (list []time.Duration) {
		file := w.File(100, 1000, 1000)
		seed.KeepFile(file)
		w.reader.Keep(file.Root)
		fails, requests = true, nil
		w.reader.Step(fetch.DAG{Session: session, Root: file.Root.Cid()})
		if !w.Run(10*time.Minute, func() bool { return len(requests) > n }) {
			t.Fatalf("the leaf was requested only at %v", requests)
		}
		fails = false
		w.await(time.Minute, file.Cids()...)
		for i := range n {
			list = append(list, requests[i+1]-requests[i])
		}
		return list
	}

	list, after := pauses(1, 8), pauses(2, 1)
	if growth := slices.Max(list) - list[0]; growth < fetch.BackoffMax/4 || growth > fetch.BackoffMax {
		t.Errorf("the pauses are %v, want them to grow by at most %v", list, fetch.BackoffMax)
	}
	if after[0] > list[0]+time.Second {
		t.Errorf("after a delivery the pause is %v, want about the first of %v", after[0], list)
	}
}

// The first seed sends no leaf and answers no cancel, although its keepalives go on.
func TestAnUnansweredCancelHoldsNoLeaf(t *testing.T) {
	w := newWorld(t)
	file := w.File(100, 4*(64<<10), 64<<10)
	deaf := w.seed(file)
	deaf.Do = func(action any) {
		if _, ok := action.(swarm.Serve); !ok {
			deaf.Carry(action)
		}
	}
	cancels := 0
	w.reader.Do = func(action any) {
		if a, ok := action.(swarm.Send); ok && a.Peer == deaf.ID {
			kept := slices.DeleteFunc(slices.Clone(a.Frames), func(f frame.Frame) bool { _, is := f.(frame.Cancel); return is })
			cancels += len(a.Frames) - len(kept)
			action = swarm.Send{Peer: a.Peer, Frames: kept}
		}
		w.reader.Carry(action)
	}
	for i := range time.Duration(20) {
		w.After(i*time.Second/2, func() { w.reader.Step(swarm.Frames{Peer: deaf.ID, Frames: []frame.Frame{frame.Allow{Size: 1 << 20}}}) })
	}

	w.reader.Keep(file.Root)
	w.reader.Step(fetch.DAG{Session: 1, Root: file.Root.Cid()})
	w.Run(time.Second/2, nil)
	w.seed(file)
	w.await(5*time.Second, file.Cids()...)
	if cancels == 0 {
		t.Error("no request was cancelled")
	}
}
