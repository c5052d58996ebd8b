package fetch_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// A seed still knows a DAG whose root it has lost. It accepts each channel, and ends it when it cannot send the nodes.
func TestChannelsThatEndAtOnceKeepNoWantAlive(t *testing.T) {
	w := newWorld(t)
	w.reader.RTT = 400 * time.Millisecond
	file := w.File(100, 1000, 1000)
	seed := w.seed(file)
	seed.Do = func(action any) {
		a, ok := action.(swarm.ServeNodes)
		if !ok {
			seed.Carry(action)
			return
		}
		delete(seed.Store, file.Root.Cid())
		w.After(time.Millisecond, func() { seed.Step(swarm.Served{Peer: a.Peer, Seq: a.Seq, Failed: true}) })
	}

	f := w.reader.Fetch(file.Cids()[:1], time.Minute, nil)
	if !w.Run(time.Minute, f.Over) || f.OK() {
		t.Errorf("the want has not failed after %v", w.Elapsed())
	}
}
