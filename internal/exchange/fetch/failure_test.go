package fetch_test

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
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

// The only leaf is requested before the channel is answered, and no peer ever announces it.
func TestALeafWhoseEarlyRequestIsRefusedFails(t *testing.T) {
	w := newWorld(t)
	file := w.File(100, 1000, 1000)
	w.reader.Keep(file.Root)
	w.seed()
	w.Run(time.Second, nil)
	hasFailed := false
	watch(w.reader, func(fetch.Fail) { hasFailed = true })

	const session = 1000
	w.reader.Step(fetch.Restrict{Session: session, May: func(peer.ID) bool { return true }})
	w.reader.Step(fetch.DAG{Session: session, Root: file.Root.Cid()})
	w.reader.Step(fetch.Want{Session: session, Cids: file.Cids()[1:], Awaited: true})
	if !w.Run(time.Minute, func() bool { return hasFailed }) {
		t.Errorf("the want has not failed after %v", w.Elapsed())
	}
}
