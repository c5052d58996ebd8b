package gossip

import (
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// helloTime is how long peers that connect may take to say what topics they are in: some round
// trips on a slow line.
const helloTime = 2 * time.Second

// awaitMember waits for somebody to be known in the topic, as long as there are peers that have
// not had the time to say whether they are. What is published before goes to nobody.
func (t *Topic) awaitMember(ctx context.Context, inner *pubsub.Topic, started time.Time) {
	if len(inner.ListPeers()) > 0 {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, t.gossip.helloDeadline(started))
	defer cancel()
	for ctx.Err() == nil {
		hello := t.gossip.tracer.nextHello()
		if len(inner.ListPeers()) > 0 {
			return
		}
		notify.Wait(ctx, hello)
	}
}

// nextHello is closed when a peer has said what topics it is in, or can be spoken to. Both are
// needed, in any order.
func (y *tracer) nextHello() <-chan struct{} {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.hello
}

// signalHello closes nextHello. mu is held.
func (y *tracer) signalHello() {
	close(y.hello)
	y.hello = make(chan struct{})
}

// helloDeadline is when all connected peers have said what topics they are in. They begin when they are
// connected, and when this one begins to speak gossipsub.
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

// maySpeak tells whether a peer speaks gossipsub, or has not said yet what it speaks.
func (g *Gossip) maySpeak(p peer.ID) bool {
	all, err := g.host.Peerstore().GetProtocols(p)
	if err != nil || len(all) == 0 {
		return true
	}
	some, err := g.host.Peerstore().SupportsProtocols(p, g.protocols()...)
	return err != nil || len(some) > 0
}
