package gateway

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// pausedAfter is how long a write may block before its request counts as paused.
	pausedAfter = 2 * time.Second
	// pausedMax limits the paused requests. Further ones keep their slots.
	pausedMax = 256
)

// client writes a response at the pace of its reader, which may be a paused player or a slow link. A request occupies
// one of the handler's slots only while the client reads. A paused request holds no blocks, so it costs other requests
// nothing, and can resume whenever its client does.
type client struct {
	http.ResponseWriter
	slots, paused chan struct{}
	done          <-chan struct{} // of the request
	pauseMax      time.Duration
	conn          lingerer // only for HTTP/1.0, where closing it may end the response; see promise
	socket        *socket  // until the first write; nil unless the client speaks HTTP/1 through WrapListener

	timer   *time.Timer
	granted time.Time // when the write deadline was last extended

	mu      sync.Mutex  // guards the following fields
	rest    func() bool // releases the request's blocks, and reports whether it could release all
	writing bool
	resting bool
	slot    bool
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
	c = &client{ResponseWriter: w, slots: h.slots, paused: h.paused, done: r.Context().Done(), pauseMax: h.options.PauseMax, slot: true}

	conn := r.Context().Value(connKey{})
	if r.ProtoMajor == 1 {
		c.socket, _ = conn.(*socket)
	}
	if !r.ProtoAtLeast(1, 1) {
		c.conn, _ = conn.(lingerer)
	}
	return c, true
}

// restsBy sets the function that releases the request's blocks during a pause. Without one, a paused request keeps its
// slot.
func (c *client) restsBy(rest func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = rest
}

// leave releases the request's slot.
func (c *client) leave() {
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slot {
		c.slot = false
		<-c.slots
	}
}

// Write blocks until the client has read p or the write deadline passes. If that takes longer than pausedAfter, a timer
// pauses the request, and Write must get a slot again before it returns.
func (c *client) Write(p []byte) (int, error) {
	if now := time.Now(); now.Sub(c.granted) > c.pauseMax/2 {
		c.granted = now
		extend(c.ResponseWriter, c.pauseMax)
	}

	c.mu.Lock()
	c.writing = true
	if c.timer == nil {
		c.timer = time.AfterFunc(pausedAfter, c.pause)
	} else {
		c.timer.Reset(pausedAfter)
	}
	c.mu.Unlock()

	n, err := c.send(p)
	c.timer.Stop()
	c.resume()
	return n, err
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

// pause runs when a write has blocked for pausedAfter. It trades the request's slot for a place among the paused
// requests, if one is free and the request can release its blocks.
func (c *client) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writing || c.resting || c.rest == nil {
		return
	}
	select {
	case c.paused <- struct{}{}:
	default:
		return
	}
	if !c.rest() {
		<-c.paused
		return
	}
	c.resting, c.slot = true, false
	<-c.slots
}

// resume waits for a slot again, if the request was paused.
func (c *client) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = false
	if !c.resting {
		return
	}
	c.resting = false
	<-c.paused
	select {
	case c.slots <- struct{}{}:
		c.slot = true
	case <-c.done:
	}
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
	if c.conn == nil {
		return
	}
	if !kept && c.Header().Get("Content-Length") != "" {
		return
	}
	linger := 0
	if kept {
		linger = -1
	}
	_ = c.conn.SetLinger(linger) // fails on a connection that is gone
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
