// Package pubsub lets many callers share the plain gossip topics, those of the pubsub commands. A topic is joined
// at its first use, and left a while after its last.
//
// Invariant: a subscriber that does not read delays no other and costs a bounded amount of memory. It loses
// the newest messages, and learns how many.
package pubsub

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/gossip"
)

const (
	// SubscribersMax limits the subscribers of all topics together.
	SubscribersMax = 256
	// lingerTime is how long a topic without users stays joined, so that a series of publications finds its peers once.
	lingerTime = time.Minute
)

// ErrSubscribers means that SubscribersMax is reached.
var ErrSubscribers = errors.New("too many subscribers")

// Hub is a node's plain topics. It is safe for concurrent use.
type Hub struct {
	gossip    *gossip.Gossip
	connected func() bool
	sending   sync.WaitGroup // one for each backlog

	mu          sync.Mutex // guards the following, and the topics' fields; gossip never calls back
	topics      map[string]*topic
	subscribers int
	backlogs    map[*topic]backlog
}

type topic struct {
	name   string
	joined *gossip.Topic
	since  time.Time

	users  int         // publishers and subscribers
	linger *time.Timer // runs while there are none
	queues map[*queue]struct{}
	stop   func() // ends the delivery; nil without queues
}

// New returns a Hub. connected reports whether the node has any peer, without which no search is awaited.
func New(g *gossip.Gossip, connected func() bool) *Hub {
	return &Hub{gossip: g, connected: connected, topics: make(map[string]*topic), backlogs: make(map[*topic]backlog)}
}

// acquire returns a joined topic, which the caller releases. mu is held.
func (h *Hub) acquire(name string) (*topic, error) {
	t := h.topics[name]
	if t == nil {
		if len(h.topics) == gossip.TopicsMax {
			h.leaveIdle()
		}
		joined, err := h.gossip.JoinPlain(name)
		if err != nil {
			return nil, err
		}
		t = &topic{name: name, joined: joined, since: time.Now(), queues: make(map[*queue]struct{})}
		h.topics[name] = t
	}
	t.users++
	if t.linger != nil {
		t.linger.Stop()
	}
	return t, nil
}

// release ends a use of a topic. mu is held.
func (h *Hub) release(t *topic) {
	t.users--
	if t.users > 0 {
		return
	}
	t.linger = time.AfterFunc(lingerTime, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.leave(t)
	})
}

// leave leaves a topic unless it is in use. mu is held.
func (h *Hub) leave(t *topic) {
	if t.users == 0 && h.topics[t.name] == t {
		t.linger.Stop()
		delete(h.topics, t.name)
		_ = t.joined.Close() // it fails only while subscriptions are open
	}
}

func (h *Hub) leaveIdle() {
	for _, t := range h.topics {
		h.leave(t)
	}
}

// Close drops the backlogs and leaves all topics. All other calls have returned.
func (h *Hub) Close() error {
	h.mu.Lock()
	for _, b := range h.backlogs {
		b.cancel()
	}
	h.mu.Unlock()
	h.sending.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leaveIdle()
	return nil
}

// Subscribe calls ready once it receives, and then f with each message of a topic, until ctx ends or f returns false.
func (h *Hub) Subscribe(ctx context.Context, name string, ready func(), f func(Message) bool) error {
	q := newQueue()
	t, err := h.add(name, q)
	if err != nil {
		return err
	}
	defer h.remove(t, q)
	ready()
	for {
		m, err := q.take(ctx)
		if err != nil || !f(m) {
			return err
		}
	}
}

// add registers a subscriber's queue with a topic. All queues of a topic share one gossip subscription, which the first
// starts. The caller passes the result to remove when it is done.
func (h *Hub) add(name string, q *queue) (*topic, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.subscribers == SubscribersMax {
		return nil, fmt.Errorf("%w: the limit is %d", ErrSubscribers, SubscribersMax)
	}
	t, err := h.acquire(name)
	if err != nil {
		return nil, err
	}
	if t.stop == nil {
		sub, err := t.joined.Subscribe()
		if err != nil {
			h.release(t)
			return nil, err
		}
		t.stop = sub.Close
		go h.deliver(t, sub)
	}
	t.queues[q] = struct{}{}
	h.subscribers++
	return t, nil
}

func (h *Hub) remove(t *topic, q *queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers--
	delete(t.queues, q)
	if len(t.queues) == 0 {
		t.stop()
		t.stop = nil
	}
	h.release(t)
}

// deliver copies a topic's messages to its queues, until the subscription is closed.
func (h *Hub) deliver(t *topic, sub *gossip.Subscription) {
	for {
		m, seqno, err := sub.NextNumbered(context.Background())
		if err != nil {
			return
		}
		h.mu.Lock()
		for q := range t.queues {
			q.put(Message{From: m.From, Seqno: seqno, Data: m.Data})
		}
		h.mu.Unlock()
	}
}

// Subscribed lists the topics that have subscribers, in order.
func (h *Hub) Subscribed() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.topics)), func(name string) bool { return len(h.topics[name].queues) == 0 })
}
