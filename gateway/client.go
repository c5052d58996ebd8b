package gateway

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// client writes a response at the pace of its reader, which may be a paused player or a slow link. A request occupies
// one of the handler's slots only while the client reads (pause.go).
type client struct {
	http.ResponseWriter
	handler  *handler
	request  *http.Request
	stopping <-chan struct{} // closed when the server shuts down; nil without Server
	conn     net.Conn        // nil without Server
	lingerer lingerer        // only for HTTP/1.0, where closing it may end the response; see promise
	socket   *socket         // until the first write; nil unless the client speaks HTTP/1 through WrapListener
	granted  time.Time       // when the write deadline was last extended

	mu       sync.Mutex  // guards the following fields
	timer    *time.Timer // runs during a write
	fetch    *fetch      // nil on the fast path
	writing  bool
	slot     bool
	reserved int64     // bytes of pausedSizeMax, from the first pause to the end
	sent     int64     // bytes that had left the kernel at the last look
	active   time.Time // when a write last began, or was seen to advance
}

// A lingerer is a TCP connection, with or without a socket around it.
type lingerer interface{ SetLinger(seconds int) error }

// enter gives a request a slot, if one is free.
func (h *handler) enter(w http.ResponseWriter, r *http.Request) (c *client, ok bool) {
	select {
	case h.slots <- struct{}{}:
	default:
		return nil, false
	}
	c = &client{ResponseWriter: w, handler: h, request: r, slot: true}
	c.stopping, _ = r.Context().Value(stoppingKey{}).(chan struct{})

	c.conn, _ = r.Context().Value(connKey{}).(net.Conn)
	if r.ProtoMajor == 1 {
		c.socket, _ = c.conn.(*socket)
	}
	if !r.ProtoAtLeast(1, 1) {
		c.lingerer, _ = c.conn.(lingerer)
	}
	return c, true
}

// readsBy sets the fetch that rests during a pause.
func (c *client) readsBy(f *fetch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fetch = f
}

// leave releases the request's slot, and its place among the paused ones.
func (c *client) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reserved > 0 {
		c.handler.paused.Release(c.reserved)
	}
	if c.slot {
		<-c.handler.slots
	}
}

// Write blocks until the client has read p or the write deadline passes. If that takes longer than pausedAfter, a timer
// pauses the request, and Write must get a slot again before it returns.
func (c *client) Write(p []byte) (int, error) {
	now := time.Now()
	if pauseMax := c.handler.options.PauseMax; now.Sub(c.granted) > pauseMax/2 {
		c.granted = now
		extend(c.ResponseWriter, pauseMax)
	}

	c.beginWrite(now)
	defer c.endWrite()
	return c.send(p)
}

// send writes p. A first write that net/http cannot buffer leaves together with the header.
func (c *client) send(p []byte) (int, error) {
	s := c.socket
	c.socket = nil
	if s == nil || len(p) <= httpBufferSize {
		return c.ResponseWriter.Write(p)
	}
	return s.writeJoined(c.ResponseWriter, p)
}

// Flush implements http.Flusher.
func (c *client) Flush() {
	if f, ok := c.ResponseWriter.(http.Flusher); ok {
		f.Flush()
	}
}

// Unwrap is for http.ResponseController.
func (c *client) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// promise records whether the response is complete. An HTTP/1.0 client, such as nginx, takes a response without a
// length as complete when the connection closes. Until it really is, the socket is therefore set to send a reset on
// close, whatever causes that.
func (c *client) promise(kept bool) {
	if c.lingerer == nil {
		return
	}
	if !kept && c.Header().Get("Content-Length") != "" {
		return
	}
	linger := 0
	if kept {
		linger = -1
	}
	_ = c.lingerer.SetLinger(linger) // fails on a connection that is gone
}

// connKey is the context key of a request's connection.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// extend sets the write deadline to idleMax from now. client.Write renews it after half of that time, so each write
// gets at least the other half. The deadline outlives the response, whose end net/http still has to send; the next
// request on the connection sets a new one.
func extend(w http.ResponseWriter, idleMax time.Duration) {
	// This fails on a closed connection, which the write will report, and on writers without a connection.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(idleMax))
}
