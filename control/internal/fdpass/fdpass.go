// Package fdpass hands open files to the other end of a connection: over a Unix socket as SCM_RIGHTS messages, or
// within one process. An open file proves that its sender may use it, which a path does not.
//
// Each file travels with one byte, and the receiver answers with one.
//
// Invariant: at most Window files are under way on a connection.
package fdpass

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
)

// Window is how many files can be sent before one is received. The kernel counts them against the sender's limit of
// descriptors.
const Window = 128

// ErrUnsupported means a connection that cannot carry files, such as one over TCP.
var ErrUnsupported = errors.New("open files can be passed only over a Unix socket")

// Conn sends files, or receives them. Only Close may be called concurrently with another method.
type Conn struct {
	conn    net.Conn
	pending int // files that were sent, and not acknowledged
}

// New takes over c, which must be a Unix socket or an end of a Pipe.
func New(c net.Conn) (*Conn, error) {
	if _, ok := c.(*pipe); !ok && !isSocket(c) {
		return nil, ErrUnsupported
	}
	return &Conn{conn: c}, nil
}

// Send passes f on and closes it, even if it fails. It waits while Window files are under way. The end of ctx closes c.
func (c *Conn) Send(ctx context.Context, f *os.File) (err error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if p, ok := c.conn.(*pipe); ok {
		err = p.files.send(f)
	} else {
		defer f.Close()
		// The window is full, so wait for acknowledgements: one byte for each received file.
		if c.pending == Window {
			var n int
			n, err = c.conn.Read(make([]byte, Window))
			c.pending -= n
		}
		if err == nil {
			c.pending++
			err = sendRights(c.conn, f)
		}
	}
	if err != nil {
		return fmt.Errorf("pass %s: %w", f.Name(), causeOf(ctx, err))
	}
	return nil
}

// Receive returns the next file, which the caller closes. One from another process gets the given name. The end of ctx
// closes c.
func (c *Conn) Receive(ctx context.Context, name string) (f *os.File, err error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if p, ok := c.conn.(*pipe); ok {
		f, err = p.files.receive()
	} else if f, err = receiveRights(c.conn, name); err == nil {
		_, err = c.conn.Write([]byte{0})
	}
	if err != nil {
		if f != nil {
			f.Close()
		}
		return nil, fmt.Errorf("receive %s: %w", name, causeOf(ctx, err))
	}
	return f, nil
}

func causeOf(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

// Close ends the connection, and closes the files under way. A sender must not call it before they are received.
func (c *Conn) Close() error { return c.conn.Close() }

// Pipe is net.Pipe for connections that can carry files.
func Pipe() (net.Conn, net.Conn) {
	a, b := net.Pipe()
	q := &queue{files: make(chan *os.File, Window), closed: make(chan struct{})}
	return &pipe{a, q}, &pipe{b, q}
}

type pipe struct {
	net.Conn
	files *queue
}

func (p *pipe) Close() error {
	p.files.once.Do(func() { close(p.files.closed) })
	p.files.drain()
	return p.Conn.Close()
}

// queue holds the files under way in a pipe.
type queue struct {
	files  chan *os.File
	once   sync.Once
	closed chan struct{}
}

func (q *queue) send(f *os.File) error {
	select {
	case q.files <- f:
	case <-q.closed:
		f.Close()
		return io.ErrClosedPipe
	}
	select {
	case <-q.closed: // perhaps before f was queued
		q.drain()
	default:
	}
	return nil
}

func (q *queue) receive() (*os.File, error) {
	select {
	case f := <-q.files:
		return f, nil
	case <-q.closed:
		return nil, io.EOF
	}
}

func (q *queue) drain() {
	for {
		select {
		case f := <-q.files:
			f.Close()
		default:
			return
		}
	}
}
