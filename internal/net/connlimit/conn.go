package connlimit

import (
	"container/list"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// A client has a credit of time, which runs down while its server waits for it. It starts with graceTime for each
// request, and bytes of bodies add to it, so a trickle does not hold a place.
const (
	// graceTime covers the gap between a handshake and its request. It is short, because a full budget admits only
	// its size in clients during that time, and the kernel may have queued 4,096.
	graceTime = 50 * time.Millisecond
	// byteTime is the credit for one byte: any line carries 1 kB/s.
	byteTime = time.Millisecond
	// creditMax is the longest pause that a transfer can have earned.
	creditMax = 10 * time.Second
	// watchPeriod is how often a blocked write asks the kernel whether its client reads.
	watchPeriod = time.Second
)

// conn measures how long a client keeps its server waiting.
type conn struct {
	net.Conn
	listener *listener
	place    *list.Element // in Budget.conns, and guarded like it; nil once it is closed

	mu      sync.Mutex    // guards the following fields
	idle    bool          // no request is running
	blocked int           // calls of Read and Write that are running
	due     time.Time     // when the credit ends, while it is idle or blocked
	credit  time.Duration // otherwise
	moved   int64         // bytes of the running request, after its header
	watch   *time.Timer   // runs during a Write; nil before the first
	sent    int64         // bytes that had left the kernel at the last look
}

// standing reports whether the server waits for a client whose credit has ended, and the bytes of its request so far.
func (c *conn) standing(now time.Time) (overdue bool, moved int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := c.idle || c.blocked > 0
	return waiting && now.After(c.due), c.moved
}

// enter records a state change that net/http reports, and resets the credit. A connection becomes active once a
// request's header is complete.
func (c *conn) enter(state http.ConnState) {
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	c.mu.Lock()
	c.idle = state == http.StateIdle
	c.moved = 0
	c.credit = graceTime
	c.due = time.Now().Add(graceTime)
	c.mu.Unlock()

	if state == http.StateIdle {
		c.listener.budget.moveBack(c)
	}
}

func (c *conn) Read(p []byte) (n int, err error) {
	// While a handler works, net/http reads one byte to learn whether the client has left. Nobody waits for that.
	if len(p) == 1 {
		return c.Conn.Read(p)
	}
	c.beginWait()
	defer func() { c.endWait(n) }()
	return c.Conn.Read(p)
}

func (c *conn) Write(p []byte) (int, error) {
	c.beginWait()
	c.earn(len(p)) // at once, since a large write to a slow client shows no progress until it ends
	defer c.endWait(0)
	defer c.startWatch().Stop()
	return c.Conn.Write(p)
}

func (c *conn) startWatch() *time.Timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watch == nil {
		c.watch = time.AfterFunc(watchPeriod, c.look)
	} else {
		c.watch.Reset(watchPeriod)
	}
	return c.watch
}

// look credits the bytes that the client has taken from the kernel's buffer. A write to a steady but slow reader can
// block for longer than creditMax.
func (c *conn) look() {
	sent := connstats.Sent(c.Conn)
	c.mu.Lock()
	defer c.mu.Unlock()
	if sent == 0 || c.idle || c.blocked == 0 {
		return
	}
	c.extend(sent - c.sent)
	c.sent = sent
	c.watch.Reset(watchPeriod)
}

func (c *conn) beginWait() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.idle && c.blocked == 0 {
		c.due = time.Now().Add(c.credit)
	}
	c.blocked++
}

func (c *conn) endWait(size int) {
	c.earn(size)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocked--
	c.credit = time.Until(c.due)
}

// earn adds the credit for size bytes during a wait.
func (c *conn) earn(size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle {
		return
	}
	c.extend(int64(size))
	c.moved += int64(size)
}

// extend moves the end of the credit for size bytes. Debts are not carried beyond creditMax either. c.mu is held.
func (c *conn) extend(size int64) {
	now := time.Now()
	credit := max(c.due.Sub(now), -creditMax) + time.Duration(size)*byteTime
	c.due = now.Add(min(credit, creditMax))
}

func (c *conn) Close() error {
	defer c.listener.budget.release(c)
	return c.Conn.Close()
}

// CloseWrite lets net/http end a connection without losing its answer to a request that it has not read.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
