package handshake

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

// recordSize is the most plaintext in one TLS record. crypto/tls makes a system call for each.
const recordSize = 16 << 10

// corkSize is how much plaintext is sent in one system call: a frame of yamux.
const corkSize = 4 * recordSize

// corked is the connection below TLS. It joins the records of a long write, which saves system calls, short packets
// and wakeups of the receiver.
type corked struct {
	net.Conn
	buffers *sync.Pool // of *[]byte, so that idle connections hold none
	busy    atomic.Bool

	mu   sync.Mutex // keeps records in order: TLS also writes while it reads
	held *[]byte    // nil unless corked
}

// Write sends or holds records.
func (c *corked) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		return c.Conn.Write(p)
	}
	*c.held = append(*c.held, p...)
	return len(p), nil
}

// writeThrough writes p to the TLS connection above c, and sends its records together. After an error the connection is
// closed, since TLS believes that the records were sent.
func (c *corked) writeThrough(above *tls.Conn, p []byte) error {
	c.busy.Store(true)
	defer c.busy.Store(false)

	// Cork: from here on, Write collects the records in held.
	held, ok := c.buffers.Get().(*[]byte)
	if !ok {
		held = new([]byte)
	}
	defer c.buffers.Put(held)
	c.mu.Lock()
	*held = (*held)[:0]
	c.held = held
	c.mu.Unlock()

	_, err := above.Write(p)

	// Uncork, and send the records in one write.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = nil
	if err == nil {
		_, err = c.Conn.Write(*held)
	}
	if err != nil {
		c.Conn.Close()
	}
	return err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(p) <= recordSize {
		return c.Conn.Write(p)
	}
	for n < len(p) {
		piece := p[n:min(len(p), n+corkSize)]
		if err := c.below.writeThrough(c.Conn, piece); err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}

// Close implements net.Conn. Like crypto/tls, it interrupts a write instead of queueing an alert behind it.
func (c *conn) Close() error {
	if c.below.busy.Load() {
		return c.below.Close()
	}
	return c.Conn.Close()
}
