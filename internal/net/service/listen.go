package service

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// requestTime is how long a peer may take to send its request, and to take the answer.
const requestTime = time.Minute

// listener is a net.Listener.
type listener struct {
	mux   *Mux
	key   key
	group Group // or nil
	addr  net.Addr
	conns int // guarded by the Mux's mu

	backlog chan *conn // each waits in the goroutine of its stream
	*endState
}

// Listen accepts connections under a name: from the members of a group, or with nil from any peer of the network.
func (m *Mux) Listen(g Group, name string) (net.Listener, error) {
	if name == "" {
		return nil, errNoName
	}
	own, err := m.newPermit(context.Background(), g, m.o.Host.ID())
	if err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.serve(); err != nil {
		return nil, err
	}
	k := keyOf(g, name)
	if m.listeners[k] != nil {
		return nil, ErrListening
	}
	l := &listener{mux: m, key: k, group: g, addr: own.local, backlog: make(chan *conn), endState: newEndState()}
	m.listeners[k] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.ended:
		return nil, &net.OpError{Op: "accept", Net: addrNetwork, Addr: l.addr, Err: l.cause()}
	}
}

// Close implements net.Listener. Accepted connections stay open.
func (l *listener) Close() error {
	l.mux.mu.Lock()
	defer l.mux.mu.Unlock()
	if !l.end(net.ErrClosed) {
		return &net.OpError{Op: "close", Net: addrNetwork, Addr: l.addr, Err: l.cause()}
	}
	delete(l.mux.listeners, l.key)
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

// handle answers the request of an inbound stream.
func (m *Mux) handle(s network.Stream) {
	_ = s.SetDeadline(time.Now().Add(requestTime)) // it fails only if the read does
	var request [1 + len(key{})]byte
	if _, err := io.ReadFull(s, request[:]); err != nil || m.o.Check(s.Conn().RemotePeer()) != nil {
		_ = s.Reset()
		return
	}

	kind, k := request[0], key(request[1:])
	switch {
	case kind == kindConnect:
		m.accept(s, k)
	case kind == kindProbe && m.advertises(k) && !m.o.IsOutsider(s.Conn()):
		answerLast(s, accepted)
	default:
		answerLast(s, refused)
	}
}

// answerLast sends an answer, and closes the stream. A peer that misses it asks again.
func answerLast(s network.Stream, a answer) {
	_, _ = s.Write([]byte{byte(a)})
	_ = s.Close()
}

// accept answers a request to connect, and waits until the program takes the connection. As with TCP, the dial succeeds
// before that.
func (m *Mux) accept(s network.Stream, k key) {
	c, err := m.admit(s, k)
	if errors.Is(err, ErrBusy) {
		answerLast(s, busy)
		return
	}
	if err != nil {
		answerLast(s, refused)
		return
	}

	if _, err := s.Write([]byte{byte(accepted)}); err != nil {
		c.end(err)
		return
	}
	_ = c.SetDeadline(time.Time{}) // it fails only if the connection has ended
	select {
	case c.listener.backlog <- c:
	case <-c.listener.ended:
		c.end(ErrRefused)
	case <-c.ended:
	}
}

// admit makes a connection of a stream, if a listener has the key and admits the peer.
func (m *Mux) admit(s network.Stream, k key) (*conn, error) {
	m.mu.Lock()
	l := m.listeners[k]
	m.mu.Unlock()
	if l == nil {
		return nil, ErrRefused
	}
	if l.group == nil && m.o.IsOutsider(s.Conn()) {
		return nil, ErrRefused
	}

	p, err := m.awaitPermit(l, s.Conn().RemotePeer())
	if err != nil {
		return nil, err
	}
	c := m.newConn(s, p, l)
	return c, m.add(c)
}
