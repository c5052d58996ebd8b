package gateway

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// pausedAfter is how long a client may take nothing until its request is said to be paused.
	pausedAfter = 2 * time.Second
	// pausedMax is the number of paused requests; more keep their slots.
	pausedMax = 256
)

// client takes an answer at its own pace: a player is paused, a line is slow. Its request has a slot
// only while the client takes something. A paused one holds no blocks, so that it may go on whenever
// its client does, and costs others nothing.
type client struct {
	http.ResponseWriter
	slots, paused chan struct{}
	done          <-chan struct{} // of the request
	pauseMax      time.Duration
	conn          *net.TCPConn // where only its end tells the end of an answer; else nil

	timer   *time.Timer
	granted time.Time // when the client was last given time

	mu      sync.Mutex  // guards the following fields
	rest    func() bool // gives back what is held for the client, if all can be
	writing bool
	resting bool
	slot    bool
}

// enter gives a request a slot, if one is free.
func (h *handler) enter(w http.ResponseWriter, r *http.Request) (c *client, ok bool) {
	select {
	case h.slots <- struct{}{}:
	default:
		return nil, false
	}
	c = &client{ResponseWriter: w, slots: h.slots, paused: h.paused, done: r.Context().Done(), pauseMax: h.options.PauseMax, slot: true}
	if !r.ProtoAtLeast(1, 1) {
		c.conn, _ = r.Context().Value(connKey{}).(*net.TCPConn)
	}
	return c, true
}

// restsBy says how what is held for the client is given back. Without it, a paused request has its
// slot as long as it lasts.
func (c *client) restsBy(rest func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = rest
}

// leave gives the slot back.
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

// Write waits for the client as long as that may take.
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
	n, err := c.ResponseWriter.Write(p)
	c.timer.Stop()
	c.resume()
	return n, err
}

// pause is called when the client has taken nothing for a while.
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

// promise says whether all that was announced has been sent. To a client of HTTP/1.0, as nginx is,
// an answer without a length is whole when the connection ends; so until it is, the end would be a
// reset, whatever brings it about.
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

// connKey is where the context of a request has its connection.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// extend gives the client idleMax to take what is written from now on, and at
// least half of it for what comes later. The deadline outlives the response,
// whose end net/http still has to send; the next request on the connection
// begins with a new one.
func extend(w http.ResponseWriter, idleMax time.Duration) {
	// It fails on a connection that is gone, which the write will tell, and on
	// writers that have no connection.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(idleMax))
}
