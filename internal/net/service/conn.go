package service

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// lingerTime is how long a closed connection waits for the peer to close it too. The host has no kernel below it that
// would deliver the last bytes after the program has ended.
const lingerTime = 3 * time.Second

// conn is a net.Conn that fails as a TCP connection does: with net.ErrClosed after Close, os.ErrDeadlineExceeded after a
// deadline, and io.EOF only if the peer has closed it in order.
//
// Anyone may end it, and only run then touches the stream.
type conn struct {
	*permit
	*endState
	listener *listener // nil if this side has dialled
	stream   network.Stream
	limited  io.ReadWriter // the stream under the bandwidth limits

	// Each holds a token during a call, since a stream takes one read and one write at a time.
	reading, writing chan struct{}
}

func (m *Mux) newConn(s network.Stream, p *permit, l *listener) *conn {
	c := &conn{
		permit: p, endState: newEndState(), listener: l, stream: withYamuxFixes(s),
		reading: make(chan struct{}, 1), writing: make(chan struct{}, 1),
	}
	c.limited = m.o.Limit(c.stream, s.Conn(), c.ended)
	return c
}

// run watches the permit until the connection ends, and then disposes of the stream.
func (c *conn) run() {
	for c.recheck() == nil {
		select {
		case <-c.changed():
		case <-c.ended:
		}
	}
	if c.cause() != net.ErrClosed { // not by Close
		_ = c.stream.Reset()
		return
	}

	// Interrupt the running calls. From here on a failure only means that the peer is gone.
	_ = c.stream.SetDeadline(time.Now())
	c.reading <- struct{}{}
	c.writing <- struct{}{}

	// The peer's own end shows that it has read everything. If it sends more instead, closing tells it to stop.
	_ = c.stream.SetDeadline(time.Now().Add(lingerTime))
	_ = c.stream.CloseWrite()
	_, _ = c.stream.Read(make([]byte, 1))
	_ = c.stream.Close()
}

// recheck ends the connection if its permit has, and returns the cause of its end, or nil.
func (c *conn) recheck() error {
	if err := c.check(); err != nil {
		c.end(err)
	}
	return c.cause()
}

// Read implements net.Conn. It passes on nothing that has arrived after the end of the permit.
func (c *conn) Read(p []byte) (int, error) {
	if err := c.acquire(c.reading); err != nil {
		return 0, c.explain("read", err)
	}
	n, err := c.limited.Read(p)
	<-c.reading

	if cause := c.recheck(); cause != nil {
		return 0, c.explain("read", cause)
	}
	if err == io.EOF {
		return n, err
	}
	return n, c.explain("read", err)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.acquire(c.writing); err != nil {
		return 0, c.explain("write", err)
	}
	n, err := c.limited.Write(p)
	<-c.writing
	return n, c.explain("write", err)
}

// CloseWrite sends the peer an io.EOF, as that of a TCP connection does.
func (c *conn) CloseWrite() error {
	if err := c.acquire(c.writing); err != nil {
		return c.explain("close", err)
	}
	err := c.stream.CloseWrite()
	<-c.writing
	return c.explain("close", err)
}

// acquire waits for a token, or returns the cause of the connection's end.
func (c *conn) acquire(token chan struct{}) error {
	select {
	case token <- struct{}{}:
	case <-c.ended:
		return c.cause()
	}
	err := c.recheck()
	if err != nil {
		<-token
	}
	return err
}

// Close implements net.Conn. It returns at once, and what was written still arrives.
func (c *conn) Close() error {
	if !c.end(net.ErrClosed) && c.cause() == net.ErrClosed {
		return c.explain("close", net.ErrClosed)
	}
	return nil
}

// explain returns the error of a call as package net would.
func (c *conn) explain(op string, err error) error {
	if err == nil {
		return nil
	}
	switch cause := c.cause(); {
	case cause != nil:
		err = cause
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = os.ErrDeadlineExceeded
	default: // as text, since it may wrap the io.EOF of a socket
		err = fmt.Errorf("%w: %v", ErrReset, err)
	}
	return &net.OpError{Op: op, Net: addrNetwork, Source: c.local, Addr: c.remote, Err: err}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn. The peer has proven it in libp2p's handshake.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error { return c.set(c.stream.SetDeadline, t) }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.set(c.stream.SetReadDeadline, t) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.set(c.stream.SetWriteDeadline, t) }

// set sets a deadline, unless that could undo the one by which run interrupts the calls.
func (c *conn) set(deadline func(time.Time) error, t time.Time) error {
	return c.explain("set", c.unlessEnded(func() error { return deadline(t) }))
}
