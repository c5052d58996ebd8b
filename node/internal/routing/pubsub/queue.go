package pubsub

import (
	"bytes"
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// queueSizeMax is how many bytes wait for one subscriber: four of the largest messages, or thousands of small ones.
	queueSizeMax = 4 << 20
	// messageCost is the size charged for a message besides its data, in bytes, so that empty ones are limited too.
	messageCost = 256
)

// Message is a message as one subscriber gets it. node.TopicMessage describes the fields.
type Message struct {
	From    peer.ID
	Seqno   uint64
	Data    []byte
	Dropped uint64
}

// queue holds the messages that a subscriber has not read. Queues share the data until take.
type queue struct {
	filled chan struct{} // holds a token after a put

	mu       sync.Mutex // guards the following
	messages []Message
	size     int    // bytes
	dropped  uint64 // since the last message that was queued
}

func newQueue() *queue { return &queue{filled: make(chan struct{}, 1)} }

func (q *queue) put(m Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size+len(m.Data)+messageCost > queueSizeMax {
		q.dropped++
		return
	}
	m.Dropped = q.dropped
	q.messages = append(q.messages, m)
	q.size, q.dropped = q.size+len(m.Data)+messageCost, 0
	notify.Send(q.filled)
}

// take waits for the next message. Its only error is the context's.
func (q *queue) take(ctx context.Context) (Message, error) {
	for ctx.Err() == nil {
		if m, ok := q.pop(); ok {
			m.Data = bytes.Clone(m.Data)
			return m, nil
		}
		notify.Wait(ctx, q.filled)
	}
	return Message{}, ctx.Err()
}

func (q *queue) pop() (m Message, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 {
		return Message{}, false
	}
	m, q.messages[0] = q.messages[0], Message{}
	q.messages, q.size = q.messages[1:], q.size-len(m.Data)-messageCost
	return m, true
}
