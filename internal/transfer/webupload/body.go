package webupload

import (
	"io"
	"net/http"
	"sync"
	"time"
)

// A client has stalled if it needs more than stallMax for stallSize bytes.
const (
	stallMax  = time.Minute
	stallSize = 16 << 10
)

type bodyState int

const (
	reading bodyState = iota
	complete
	interrupted
)

// A body is that of a request. Its only errors are io.EOF and errStalled.
type body struct {
	from io.Reader
	conn *http.ResponseController
	due  int // bytes until the deadline is extended

	mu    sync.Mutex // guards state and the deadline
	state bodyState
}

func newBody(r *http.Request, conn *http.ResponseController) *body {
	b := &body{from: r.Body, conn: conn}
	if r.ContentLength == 0 {
		b.state = complete
	}
	return b
}

func (b *body) Read(p []byte) (int, error) {
	if b.due <= 0 {
		b.due = stallSize
		b.enter(reading, time.Now().Add(stallMax))
	}
	n, err := b.from.Read(p)
	b.due -= n
	if err == io.EOF {
		b.enter(complete, time.Time{})
	} else if err != nil {
		return n, errStalled
	}
	return n, err
}

// interrupt makes Read fail. Another goroutine may call it while the request's handler runs.
func (b *body) interrupt() { b.enter(interrupted, time.Now()) }

// enter changes the state and the deadline, unless the body has ended.
func (b *body) enter(s bodyState, deadline time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == reading {
		b.state = s
		_ = b.conn.SetReadDeadline(deadline) // Read reports a lost connection
	}
}

func (b *body) isComplete() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == complete
}
