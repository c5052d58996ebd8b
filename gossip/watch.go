package gossip

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
)

// PeerEvent says that a peer has entered or left the list of [Topic.Peers].
type PeerEvent struct {
	Peer peer.ID
	Left bool // it has unsubscribed, or its connection has ended
}

// Peers returns the connected peers that subscribe to the topic. In a large topic, those are only some of its members.
func (t *Topic) Peers() []peer.ID {
	if !t.usable() {
		return nil
	}
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	if t.inner == nil || t.closed || t.gossip.stopped() {
		return nil
	}
	return t.inner.ListPeers()
}

// PeerEvents yields the arrival of each of Peers, and then every change. A peer's arrivals and departures alternate;
// a pair of them that the loop has not reached yet is omitted. An error comes last: ErrClosed, ErrStopped or the
// context's. Any number of loops may run.
func (t *Topic) PeerEvents(ctx context.Context) iter.Seq2[PeerEvent, error] {
	return func(yield func(PeerEvent, error) bool) {
		var w watcher
		defer t.unwatch(&w)
		for {
			e, err := t.nextEvent(ctx, &w)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Arrival waits for the next arrival of PeerEvents. Only one goroutine may call it at a time.
func (t *Topic) Arrival(ctx context.Context) (peer.ID, error) {
	if !t.usable() {
		return "", fmt.Errorf("watch topic: %w", lifetime.ErrZero)
	}
	for {
		if e, err := t.nextEvent(ctx, &t.arrivals); !e.Left {
			return e.Peer, err
		}
	}
}

// watcher is one reader's position in a topic's events.
type watcher struct {
	inner *pubsub.TopicEventHandler // nil until the first read; guarded by gossip.life
}

func (t *Topic) nextEvent(ctx context.Context, w *watcher) (PeerEvent, error) {
	if !t.usable() {
		return PeerEvent{}, fmt.Errorf("watch topic: %w", lifetime.ErrZero)
	}
	ctx, end, err := t.begin(ctx)
	if err != nil {
		return PeerEvent{}, fmt.Errorf("watch topic %q: %w", t.name, err)
	}
	defer end()
	if err := t.watch(w); err != nil {
		return PeerEvent{}, fmt.Errorf("watch topic %q: %w", t.name, stopped(err))
	}
	e, err := w.inner.NextPeerEvent(ctx)
	if err != nil {
		return PeerEvent{}, cmp.Or(t.ended(ctx), err)
	}
	return PeerEvent{Peer: e.Peer, Left: e.Type == pubsub.PeerLeave}, nil
}

// watch registers w with pubsub, unless it is.
func (t *Topic) watch(w *watcher) (err error) {
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	if t.closed {
		return ErrClosed
	}
	if w.inner != nil {
		return nil
	}
	if w.inner, err = t.inner.EventHandler(); err != nil {
		return err
	}
	t.watchers[w] = struct{}{}
	return nil
}

func (t *Topic) unwatch(w *watcher) {
	if w.inner == nil {
		return
	}
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	w.inner.Cancel()
	delete(t.watchers, w)
}
