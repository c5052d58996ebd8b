package gossip

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Subscription is a queue of a topic's messages.
type Subscription struct {
	topic    *Topic
	messages chan numbered
	done     chan struct{} // closed by detach
	once     sync.Once
	inner    *pubsub.Subscription // guarded by gossip.life; nil until gossip runs
}

type numbered struct {
	Message
	seqno uint64
}

// Subscribe returns a subscription to all of the topic's future messages.
func (t *Topic) Subscribe() (*Subscription, error) {
	if !t.usable() {
		return nil, fmt.Errorf("subscribe: %w", lifetime.ErrZero)
	}
	g := t.gossip
	g.life.Lock()
	defer g.life.Unlock()
	switch {
	case t.closed:
		return nil, fmt.Errorf("subscribe to topic %q: %w", t.name, ErrClosed)
	case g.stopped():
		return nil, fmt.Errorf("subscribe to topic %q: %w", t.name, ErrStopped)
	}
	s := &Subscription{topic: t, messages: make(chan numbered), done: make(chan struct{})}
	if g.spawn != nil {
		if err := s.attach(); err != nil {
			return nil, fmt.Errorf("subscribe to topic %q: %w", t.name, stopped(err))
		}
	}
	t.subs[s] = struct{}{}
	return s, nil
}

// attach subscribes in pubsub, whose subscription holds the buffer, and hands
// its messages to Next for as long as gossip runs. gossip.life is held.
func (s *Subscription) attach() error {
	g := s.topic.gossip
	inner, err := s.topic.inner.Subscribe(pubsub.WithBufferSize(g.o.Buffer))
	if err != nil {
		return err
	}
	s.inner = inner
	g.spawn(func(ctx context.Context) {
		for {
			m, err := inner.Next(ctx)
			if err != nil {
				return // cancelled, or gossip has stopped
			}
			select {
			case s.messages <- numbered{Message{From: m.GetFrom(), Via: m.ReceivedFrom, Data: bytes.Clone(m.Data)}, seqnoOf(m)}:
			case <-s.done:
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// Next waits for the next message. Its errors are ErrClosed, ErrStopped and the
// context's.
func (s *Subscription) Next(ctx context.Context) (Message, error) {
	m, _, err := s.NextNumbered(ctx)
	return m, err
}

// NextNumbered is Next with the sequence number that identifies the message among its author's.
func (s *Subscription) NextNumbered(ctx context.Context) (_ Message, seqno uint64, _ error) {
	if s == nil || s.topic == nil {
		return Message{}, 0, lifetime.ErrZero
	}
	if notify.Closed(s.done) { // Close takes precedence over a waiting message
		return Message{}, 0, ErrClosed
	}
	select {
	case m := <-s.messages:
		return m.Message, m.seqno, nil
	case <-s.done:
		return Message{}, 0, ErrClosed
	case <-s.topic.gossip.ended:
		return Message{}, 0, ErrStopped
	case <-ctx.Done():
		return Message{}, 0, ctx.Err()
	}
}

// Close ends the subscription. The topic stays joined.
func (s *Subscription) Close() {
	if s == nil || s.topic == nil {
		return
	}
	s.topic.gossip.life.Lock()
	defer s.topic.gossip.life.Unlock()
	s.detach()
}

// detach ends the subscription once. gossip.life is held.
func (s *Subscription) detach() {
	s.once.Do(func() {
		close(s.done)
		delete(s.topic.subs, s)
		if s.inner != nil {
			s.inner.Cancel()
		}
	})
}
