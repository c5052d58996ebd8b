package control

import (
	"errors"
	"net/http"
	"sync"
)

// queueBytesMax bounds the part of a response that the client has not read, in bytes. It fits the items of some hundred
// thousand files.
const queueBytesMax = 64 << 20

// queue buffers a response and writes it from another goroutine, while the handler reads the request. Most HTTP clients
// read nothing until they have sent everything, and would deadlock with a handler that blocks in Write.
type queue struct {
	http.ResponseWriter
	done chan struct{} // closed when nothing is written any more

	mu      sync.Mutex // guards the following fields
	changed *sync.Cond // broadcast when one of them changes
	waiting []byte
	flush   bool
	closed  bool
	err     error // of writing
}

func newQueue(w http.ResponseWriter) *queue {
	q := &queue{ResponseWriter: w, done: make(chan struct{})}
	q.changed = sync.NewCond(&q.mu)
	go q.run()
	return q
}

// Write returns at once, unless the reader is too far behind.
func (q *queue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) >= queueBytesMax && q.err == nil {
		q.changed.Wait()
	}
	if q.err != nil {
		return 0, q.err
	}
	q.waiting = append(q.waiting, p...)
	q.changed.Broadcast()
	return len(p), nil
}

// Flush makes run send the header, even if no data is waiting.
func (q *queue) Flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flush = true
	q.changed.Broadcast()
}

// close returns when all is written, or cannot be.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.changed.Broadcast()
	q.mu.Unlock()
	<-q.done
}

func (q *queue) run() {
	defer close(q.done)
	for {
		data, more := q.next()
		if !more {
			return
		}
		_, err := q.ResponseWriter.Write(data)
		err = errors.Join(err, http.NewResponseController(q.ResponseWriter).Flush())
		if err != nil {
			q.mu.Lock()
			q.err = err
			q.changed.Broadcast()
			q.mu.Unlock()
			return
		}
	}
}

// next waits for something to write.
func (q *queue) next() (data []byte, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && !q.flush && !q.closed {
		q.changed.Wait()
	}
	more = len(q.waiting) > 0 || q.flush
	data, q.waiting, q.flush = q.waiting, nil, false
	q.changed.Broadcast()
	return data, more
}
