// Package service gives a program connections to peers in the form of package net: a [Mux] listens under names, dials
// peers, and finds those that advertise a name. A [Group] confines a name to its members.
//
// A connection is a libp2p stream. All names share one protocol, so identify tells no peer which services run here, and
// a dial learns whether somebody listens (wire.go). libp2p's gostream has neither, and its errors and its Close are not
// those of package net.
//
// Read listen.go and dial.go first; conn.go has the promises of a connection.
//
// Invariant: a peer with an open connection is protected from the connection manager.
package service

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// peerConnsMax is how many connections one peer may have dialled at a time. QUIC allows it 256 streams, and the
	// node's own protocols need the rest.
	peerConnsMax = 128
	// listenerConnsMax is how many connections a listener has at a time, including those that wait for Accept.
	listenerConnsMax = 1024

	// connTag protects a peer in the connection manager.
	connTag = "service"
)

// Errors of dials and listeners.
var (
	ErrRefused   = errors.New("the peer does not listen under that name, or does not admit this one")
	ErrBusy      = errors.New("the peer has too many connections; close some, or try again later")
	ErrReset     = errors.New("the connection broke off")
	ErrListening = errors.New("this node already listens under that name")

	errNoName = errors.New("the name is empty")
	errSelf   = errors.New("it is this node; call your handler directly")
)

// Options connect a Mux to its node. All are required.
type Options struct {
	Host host.Host
	// Check returns why the node makes no connection with a peer now, or nil.
	Check func(peer.ID) error
	// IsOutsider reports whether a connection is with a peer outside the node's network. It may reach only groups.
	IsOutsider func(network.Conn) bool
	// Locate looks up the addresses of a peer.
	Locate func(context.Context, peer.ID) (peer.AddrInfo, error)
	// PunchFailed reports whether a relayed connection to a peer will get no direct successor.
	PunchFailed func(peer.ID) bool
	// Limit makes a stream of a connection keep to the node's bandwidth limits, until done is closed.
	Limit func(stream io.ReadWriter, c network.Conn, done <-chan struct{}) io.ReadWriter
}

// Mux holds the listeners, advertisements and connections of one host. It is safe for concurrent use.
type Mux struct {
	o     Options
	tasks sync.WaitGroup // one for each entry of conns

	mu         sync.Mutex // guards the following, and the listeners' counts
	closed     error      // the cause of Close
	serving    bool       // the host has the protocol's handler
	listeners  map[key]*listener
	advertised map[key]int // the number of callers
	conns      map[peer.ID]map[*conn]struct{}
}

// New returns a Mux that answers no peer until it listens or advertises.
func New(o Options) *Mux {
	return &Mux{
		o: o, listeners: make(map[key]*listener), advertised: make(map[key]int),
		conns: make(map[peer.ID]map[*conn]struct{}),
	}
}

// Close ends the listeners and breaks the open connections off, so that their peers take no truncated data for complete.
// It waits up to lingerTime for those that were closed in order. Later calls fail with cause.
func (m *Mux) Close(cause error) {
	m.mu.Lock()
	m.closed = errors.Join(cause, net.ErrClosed)
	if m.serving {
		m.o.Host.RemoveStreamHandler(Protocol)
	}
	for _, l := range m.listeners {
		l.end(m.closed)
	}
	for p, conns := range m.conns {
		m.o.Host.ConnManager().Unprotect(p, connTag)
		for c := range conns {
			c.end(m.closed)
		}
	}
	m.mu.Unlock()

	// On a stalled TCP connection even a reset waits, until the host closes that.
	finished := make(chan struct{})
	go func() {
		m.tasks.Wait()
		close(finished)
	}()
	backoff.SleepUnless(finished, lingerTime)
}

// serve makes the host answer requests, or returns the cause of Close. mu is held.
func (m *Mux) serve() error {
	if m.closed == nil && !m.serving {
		m.serving = true
		m.o.Host.SetStreamHandler(Protocol, m.handle)
	}
	return m.closed
}

// add records a connection until it has finished, or returns why there is no room for it.
func (m *Mux) add(c *conn) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed != nil {
		return m.closed
	}
	if l := c.listener; l != nil {
		if l.conns == listenerConnsMax || m.countInbound(c.peer) == peerConnsMax {
			return ErrBusy
		}
		l.conns++
	}

	if m.conns[c.peer] == nil {
		m.conns[c.peer] = make(map[*conn]struct{})
		m.o.Host.ConnManager().Protect(c.peer, connTag)
	}
	m.conns[c.peer][c] = struct{}{}
	m.tasks.Go(func() {
		c.run()
		m.remove(c)
	})
	return nil
}

// countInbound returns the number of connections that a peer has dialled. mu is held.
func (m *Mux) countInbound(p peer.ID) (n int) {
	for c := range m.conns[p] {
		if c.listener != nil {
			n++
		}
	}
	return n
}

func (m *Mux) remove(c *conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.listener != nil {
		c.listener.conns--
	}
	delete(m.conns[c.peer], c)
	if len(m.conns[c.peer]) == 0 {
		delete(m.conns, c.peer)
		m.o.Host.ConnManager().Unprotect(c.peer, connTag)
	}
}
