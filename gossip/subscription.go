package gossip

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Message is one message of a topic. Each Validator and Subscription gets its own copy of Data.
type Message struct {
	From peer.ID // the author and signer
	Via  peer.ID // the forwarding peer, possibly From
	Data []byte
	// Dropped counts the messages before this one that were lost because the subscriber, or the topic's Validator,
	// was BufferSize behind.
	Dropped uint64
}

// Subscription is a queue of a topic's messages. One that is not read delays no other.
type Subscription struct {
	topic       *Topic
	unread      buffer
	unvalidated uint64               // the topic's count at the last delivery; only pubsub's goroutine uses it
	done        chan struct{}        // closed by detach
	inner       *pubsub.Subscription // guarded by gossip.life; nil until gossip runs
}

// Messages subscribes to the topic while the loop runs, and yields its messages, including this peer's own. An error
// comes last: ErrClosed, ErrStopped or the context's. To be subscribed before the loop begins, use Subscribe.
func (t *Topic) Messages(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		s, err := t.Subscribe()
		if err != nil {
			yield(Message{}, err)
			return
		}
		defer s.Close()
		for {
			m, err := s.Next(ctx)
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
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
	s := &Subscription{topic: t, unread: buffer{filled: make(chan struct{}, 1)}, unvalidated: t.unvalidated.Load(), done: make(chan struct{})}
	if g.spawn != nil {
		if err := s.attach(); err != nil {
			return nil, fmt.Errorf("subscribe to topic %q: %w", t.name, stopped(err))
		}
	}
	t.subs[s] = struct{}{}
	return s, nil
}

// attach subscribes in pubsub. gossip.life is held.
func (s *Subscription) attach() (err error) {
	s.inner, err = s.topic.inner.Subscribe(pubsub.WithMessageFilter(s.deliver))
	return err
}

// deliver takes each message as pubsub's filter, and passes none: pubsub's own buffer counts messages and not bytes,
// and does not say for whom it drops one.
func (s *Subscription) deliver(m *pubsub.Message) (pass bool) {
	unvalidated := s.topic.unvalidated.Load()
	message := Message{From: m.GetFrom(), Via: m.ReceivedFrom, Data: m.Data, Dropped: unvalidated - s.unvalidated}
	s.unvalidated = unvalidated
	s.topic.gossip.tracer.undelivered.Add(s.unread.put(numbered{message, seqnoOf(m)}))
	return false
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
	for {
		if notify.Closed(s.done) { // the end takes precedence over a waiting message
			return Message{}, 0, ErrClosed
		}
		if err := cmp.Or(s.topic.gossip.calls.Err(), ctx.Err()); err != nil {
			return Message{}, 0, err
		}
		select {
		case <-s.unread.filled:
			if m, ok := s.unread.take(); ok {
				m.Data = bytes.Clone(m.Data)
				return m.Message, m.seqno, nil
			}
		case <-s.done:
		case <-s.topic.gossip.ended:
		case <-ctx.Done():
		}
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
	if notify.Closed(s.done) {
		return
	}
	close(s.done)
	delete(s.topic.subs, s)
	if s.inner != nil {
		s.inner.Cancel()
	}
}

// messageCost is the size charged for a message besides its data, in bytes, so that empty ones are limited too.
const messageCost = 256

type numbered struct {
	Message
	seqno uint64
}

func (m numbered) cost() int { return len(m.Data) + messageCost }

// buffer holds up to BufferSize of the messages that a subscriber has not read. Buffers share the messages' data.
type buffer struct {
	filled chan struct{} // holds a token while there are messages

	mu       sync.Mutex // guards the following
	messages []numbered
	size     int // bytes
}

// put adds a message, and returns how many it has dropped for it. A full buffer drops its last messages and not the
// new one, so that there is always a message to tell of the loss.
func (b *buffer) put(m numbered) (dropped uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.size+m.cost() > BufferSize {
		last := len(b.messages) - 1
		b.size -= b.messages[last].cost()
		m.Dropped += b.messages[last].Dropped + 1
		b.messages[last] = numbered{}
		b.messages = b.messages[:last]
		dropped++
	}
	b.messages = append(b.messages, m)
	b.size += m.cost()
	notify.Send(b.filled)
	return dropped
}

func (b *buffer) take() (m numbered, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.messages) == 0 {
		return numbered{}, false
	}
	m, b.messages[0] = b.messages[0], numbered{}
	b.messages = b.messages[1:]
	b.size -= m.cost()
	if len(b.messages) > 0 {
		notify.Send(b.filled)
	}
	return m, true
}
