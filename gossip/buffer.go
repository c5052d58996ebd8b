package gossip

import (
	"sync"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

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
