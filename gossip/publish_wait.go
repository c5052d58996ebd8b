package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// A message reaches only the subscribers that are known when it is sent. So the first one waits for a search, and
// any one waits for the subscriptions of peers that have just connected. A burst also waits for room in the peers' queues.

const (
	// helloTime is how long a new peer may take to send its hello, the first RPC with its subscriptions: a few round
	// trips on a slow link.
	helloTime = 2 * time.Second
	// meetTime is how long after a join a message waits although the search has found no peer. One that has joined
	// at the same time may still be found by the discoverer's first search, or find this one by its own.
	meetTime = 5 * time.Second
	// queuedFull is the length of a peer's queue at which it has no room for own messages. The rest is for others'.
	queuedFull = queueMax / 2
)

// needsSearch reports whether a topic without a known peer was joined so recently that the Finder may know some.
func (t *topic) needsSearch() bool {
	return t.gossip.o.Finder != nil && time.Since(t.attached) < searchTime && !t.hasPeer()
}

// searchOnce returns a channel that is closed when the search for a first peer has ended, or is not needed.
func (t *topic) searchOnce() <-chan struct{} {
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	t.beginSearch()
	return t.searched
}

// beginSearch starts that search, at most once. gossip.life is held.
func (t *topic) beginSearch() {
	g := t.gossip
	if t.searching || g.spawn == nil {
		return
	}
	t.searching = true
	g.spawn(func(ctx context.Context) {
		if t.needsSearch() {
			t.search(ctx)
		}
		g.life.Lock()
		close(t.searched) // from now on the backlog does not grow
		g.life.Unlock()
		t.sendBacklog(ctx)
	})
}

// search returns when the topic has a peer, or none is to be expected. It does not wait for the discoverer's schedule.
func (t *topic) search(ctx context.Context) {
	g := t.gossip
	ctx, cancel := context.WithCancel(ctx)
	var searching sync.WaitGroup
	searching.Go(func() {
		defer cancel()
		if g.alone() { // peers on a LAN connect a moment after the start, and the Finder does not expect them
			backoff.Sleep(ctx, time.Until(g.ran.Add(helloTime)))
		}
		g.discoverer.findMembers(ctx, t.wire)
		if !g.alone() {
			backoff.Sleep(ctx, max(helloTime, time.Until(t.attached.Add(meetTime)))) // for the dials
		}
	})
	t.await(ctx, t.attached.Add(searchTime), t.hasPeer)
	cancel()
	searching.Wait()
}

func (g *Gossip) alone() bool { return len(g.host.Network().Peers()) == 0 }

func (t *topic) hasPeer() bool { return len(t.inner.ListPeers()) > 0 }

// hasRoom is false while the queues of all peers are full. One slow peer must not delay the others.
func (t *topic) hasRoom() bool { return !t.gossip.tracer.allFull(t.wire) }

// await waits until a condition on the topic's peers holds, but at most until a deadline.
func (t *topic) await(ctx context.Context, deadline time.Time, holds func() bool) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		changed := t.gossip.tracer.nextChange()
		if holds() || !notify.Wait(ctx, changed) {
			return
		}
	}
}

// allFull reports whether a topic has peers, and none has room.
func (y *tracer) allFull(topic string) (full bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, a := range y.peers {
		if _, in := a.topics[topic]; !in {
			continue
		}
		if a.queued < queuedFull {
			return false
		}
		full = true
	}
	return full
}

func (y *tracer) addQueued(p peer.ID, n int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if a, known := y.peers[p]; known {
		a.queued += n
		y.peers[p] = a
		if a.queued == queuedFull-1 {
			y.signalChange()
		}
	}
}

// nextChange returns a channel that is closed when a peer has sent subscriptions, or its outbound stream has opened,
// ended or regained room. Publishing needs several of these, and they come in any order.
func (y *tracer) nextChange() <-chan struct{} {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.changed
}

// signalChange closes the channel of nextChange. mu is held.
func (y *tracer) signalChange() {
	close(y.changed)
	y.changed = make(chan struct{})
}

// helloDeadline returns when all connected peers should have sent their hellos. A peer's helloTime begins when it
// is connected and gossipsub has started here.
func (g *Gossip) helloDeadline(started time.Time) time.Time {
	var end time.Time
	for _, c := range g.host.Network().Conns() {
		began := c.Stat().Opened
		if began.Before(started) {
			began = started
		}
		if at := began.Add(helloTime); at.After(end) && g.maySpeak(c.RemotePeer()) {
			end = at
		}
	}
	return end
}

// maySpeak reports whether a peer supports gossipsub, or has not been identified yet.
func (g *Gossip) maySpeak(p peer.ID) bool {
	all, err := g.host.Peerstore().GetProtocols(p)
	if err != nil || len(all) == 0 {
		return true
	}
	some, err := g.host.Peerstore().SupportsProtocols(p, g.protocols()...)
	return err != nil || len(some) > 0
}
