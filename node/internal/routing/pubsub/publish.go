package pubsub

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// searchTime is how long after joining a topic a message waits for a first peer: about one DHT lookup and a dial.
	searchTime = 5 * time.Second
	searchPoll = 50 * time.Millisecond
	// backlogsMax is how many topics have a backlog. Each stays joined, and must leave room for other topics.
	backlogsMax = gossip.TopicsMax / 8
)

// A backlog holds the messages that were posted to a topic without listeners.
type backlog struct {
	*queue
	cancel context.CancelFunc
}

// Publish sends a message to a topic, and returns the number of connected peers that are in it.
func (h *Hub) Publish(ctx context.Context, name string, data []byte) (peers int, err error) {
	t, release, err := h.topicFor(name, data)
	if err != nil {
		return 0, err
	}
	defer release()
	h.awaitListener(ctx, t)
	if err := t.joined.Publish(ctx, data); err != nil {
		return 0, err
	}
	return len(t.joined.Peers()), nil
}

// Post is Publish, but leaves the wait for a listener to the background.
func (h *Hub) Post(ctx context.Context, name string, data []byte) error {
	t, release, err := h.topicFor(name, data)
	if err != nil {
		return err
	}
	defer release()
	if h.postpone(t, data) {
		return nil
	}
	return t.joined.Publish(ctx, data)
}

// topicFor checks the size of a message, and acquires its topic.
func (h *Hub) topicFor(name string, data []byte) (t *topic, release func(), err error) {
	if len(data) > gossip.PlainSizeMax {
		return nil, nil, &gossip.TopicError{Name: name, What: fmt.Sprintf("a message has at most %d bytes", gossip.PlainSizeMax)}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	t, err = h.acquire(name)
	return t, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.release(t)
	}, err
}

// lacksListener reports whether a topic has no known subscriber, and the node has peers that may lead to one.
func (h *Hub) lacksListener(t *topic) bool {
	h.mu.Lock()
	local := len(t.queues)
	h.mu.Unlock()
	return local == 0 && h.connected() && len(t.joined.Peers()) == 0
}

func (h *Hub) awaitListener(ctx context.Context, t *topic) {
	for ctx.Err() == nil && time.Since(t.since) < searchTime && h.lacksListener(t) {
		backoff.Sleep(ctx, searchPoll)
	}
}

// postpone adds a message to the backlog of a topic that has or needs one, and reports whether it did.
func (h *Hub) postpone(t *topic, data []byte) bool {
	needed := h.lacksListener(t)
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, has := h.backlogs[t]; !has {
		if !needed || len(h.backlogs) == backlogsMax {
			return false
		}
		ctx, cancel := context.WithCancel(context.Background())
		h.backlogs[t] = backlog{newQueue(), cancel}
		t.users++
		h.sending.Go(func() { defer cancel(); h.sendBacklog(ctx, t) })
	}
	h.backlogs[t].put(Message{Data: bytes.Clone(data)})
	return true
}

// sendBacklog publishes a topic's backlog after the search, and releases the topic.
func (h *Hub) sendBacklog(ctx context.Context, t *topic) {
	h.awaitListener(ctx, t)
	h.mu.Lock()
	defer h.mu.Unlock()
	for m, ok := h.backlogs[t].pop(); ok; m, ok = h.backlogs[t].pop() {
		h.mu.Unlock()
		_ = t.joined.Publish(ctx, m.Data) // it fails only when the node closes
		h.mu.Lock()
	}
	delete(h.backlogs, t)
	h.release(t)
}
