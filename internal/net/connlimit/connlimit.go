// Package connlimit keeps the clients of a process's HTTP servers within one [Budget] of connections.
//
// Below the budget nothing happens. At it, a new client takes the place of one that keeps its server waiting: first an
// idle one, which is between requests or has not finished sending one, and then one that has stalled in a body
// (conn.go). If there is none, the new client waits, and running requests end their connections when they are done.
//
// Invariants: a connection gives way only while its server waits for the client, however long a handler takes. Every
// listener has a few places that the clients of other listeners cannot take.
package connlimit

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/base/openfiles"
)

const (
	// Where descriptors abound, memory sets the budget: a connection costs up to connSize bytes of buffers and stacks.
	connSize, memoryMax = 32 << 10, 256 << 20
	// reserveShare is the part of the budget that each listener gets even when the others have used it all.
	reserveShare = 16
	// begunSize is how many bytes of a body make a transfer. A client that stalls earlier counts as idle.
	begunSize = 1 << 10
	// lookPeriod is how often a waiting client looks for a place.
	lookPeriod = graceTime / 10
)

// Budget counts the connections of several listeners.
type Budget struct {
	size, reserve int

	mu    sync.Mutex // guards conns, and the count of each listener
	conns list.List  // of *conn, in the order in which they last became idle
}

// New returns a budget of size connections. 0 means the share of HTTP clients in the process's limit of open files.
func New(size int) *Budget {
	if size == 0 {
		size = min(openfiles.HTTP(), int(memsize.Fit(memoryMax)/connSize))
	}
	return &Budget{size: size, reserve: max(1, size/reserveShare)}
}

// Size returns the number of connections.
func (b *Budget) Size() int { return b.size }

// Limit puts a server's clients under the budget, and returns the listener that it must serve in place of l. It wraps
// the server's Handler, ConnState and ConnContext, so these must be set before.
func (b *Budget) Limit(s *http.Server, l net.Listener) net.Listener {
	limited := &listener{Listener: l, budget: b, freed: make(chan struct{}, 1), closed: make(chan struct{})}
	handler, connState, connContext := s.Handler, s.ConnState, s.ConnContext

	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if limited.crowded.Load() {
			w.Header().Set("Connection", "close") // or clients that are never idle would keep their places for ever
		}
		handler.ServeHTTP(w, r)
	})
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if own, ok := c.(*conn); ok && own.listener == limited {
			own.enter(state)
		}
		if connState != nil {
			connState(c, state)
		}
	}
	if connContext != nil {
		s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
			if own, ok := c.(*conn); ok {
				c = own.Conn // the server may need the socket's own type
			}
			return connContext(ctx, c)
		}
	}
	return limited
}

type listener struct {
	net.Listener
	budget    *Budget
	count     int           // of its connections
	crowded   atomic.Bool   // a client has waited for longer than idle ones would take to give way
	freed     chan struct{} // holds a token when one of its connections has ended
	closed    chan struct{}
	closeOnce sync.Once
}

// Accept returns the next client once it has a place. Later ones wait in the kernel, where they need no descriptor.
func (l *listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	defer l.crowded.Store(false)

	// Close connections that keep their server waiting until there is a place. If none qualifies, poll: a credit ends
	// without any event.
	for began := time.Now(); ; {
		crowded := time.Since(began) > 2*graceTime
		l.crowded.Store(crowded)
		admitted, victim := l.budget.admit(l, socket, crowded)

		if admitted != nil {
			return admitted, nil
		}
		if victim != nil {
			_ = victim.Close() // its server has nothing more to say
			continue
		}

		select {
		case <-l.freed:
		case <-time.After(lookPeriod):
		case <-l.closed:
			_ = socket.Close() // it was never served
			return nil, net.ErrClosed
		}
	}
}

func (l *listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// admit gives a socket a place, or else returns the connection that must give way, if any.
func (b *Budget) admit(l *listener, socket net.Conn, crowded bool) (admitted, victim *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conns.Len() >= b.size && l.count >= b.reserve {
		return nil, b.victim(l, crowded)
	}
	c := &conn{Conn: socket, listener: l, due: time.Now().Add(graceTime), idle: true}
	c.place = b.conns.PushBack(c)
	l.count++
	return c, nil
}

// victim chooses among the connections whose credit has ended: the oldest idle one, or if l is crowded, the transfer
// that has moved the fewest bytes. A crowd of idle clients therefore ends no paused download.
func (b *Budget) victim(l *listener, crowded bool) (victim *conn) {
	now := time.Now()
	var least int64
	for e := b.conns.Front(); e != nil; e = e.Next() {
		c := e.Value.(*conn)
		// Another listener keeps its reserved places.
		if c.listener != l && c.listener.count <= b.reserve {
			continue
		}
		switch overdue, moved := c.standing(now); {
		case !overdue:
		case moved < begunSize:
			return c
		case crowded && (victim == nil || moved < least):
			victim, least = c, moved
		}
	}
	return victim
}

// moveBack makes a connection the last to give way among the idle ones.
func (b *Budget) moveBack(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place != nil {
		b.conns.MoveToBack(c.place)
	}
}

// release frees the place of a connection, if it still has one.
func (b *Budget) release(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place != nil {
		b.conns.Remove(c.place)
		c.place = nil
		c.listener.count--
		notify.Send(c.listener.freed)
	}
}
