package gossip

import (
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// helloTime is how long a new peer may take to send its hello, the first RPC with its subscriptions: a few round
// trips on a slow link.
const helloTime = 2 * time.Second

// awaitMember waits until the topic has a known member, for as long as a connected peer's hello may still arrive. A
// message published earlier would reach no peer.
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

// nextHello returns a channel that is closed when a peer has sent subscriptions, or an outbound stream has opened.
// Publishing needs both, and they come in any order.
func (y *tracer) nextHello() <-chan struct{} {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.hello
}

// signalHello closes the channel of nextHello. mu is held.
func (y *tracer) signalHello() {
	close(y.hello)
	y.hello = make(chan struct{})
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
