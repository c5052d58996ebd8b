package gateway

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// A request is paused while a write blocks. It gives up its slot, its hold and its read-ahead, which does a slow client
// no harm. Only a client that takes no bytes at all is ever disconnected, and only if it is in the way.
const (
	// pausedAfter is how long a write may block before its request counts as paused.
	pausedAfter = 2 * time.Second
	// stalledAfter is how long a client may take no bytes while its request keeps others out.
	stalledAfter = 10 * time.Second
	// lookPeriod is how often a blocked write is looked at again.
	lookPeriod = time.Second

	// pausedSizeMax limits the bytes that paused requests keep in memory: some 750 files, or 150 CARs. Further
	// requests keep their slots.
	pausedSizeMax = 192 << 20
	// usualLeafSize is the estimate, in bytes, for the one block of a CAR or a raw response that is partly sent.
	usualLeafSize = 1 << 20
	// listingGrowth is about how many times larger a listing is in memory than its directory's blocks.
	listingGrowth = 8
)

func (c *client) beginWrite(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = true
	c.active = now
	if c.timer == nil {
		c.timer = time.AfterFunc(pausedAfter, c.look)
	} else {
		c.timer.Reset(pausedAfter)
	}
}

// endWrite waits for a slot again, if the request was paused.
func (c *client) endWrite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = false
	c.timer.Stop()
	if c.slot {
		return
	}
	select {
	case c.handler.slots <- struct{}{}:
		c.slot = true
	case <-c.request.Context().Done():
	}
}

// look runs while a write blocks. It pauses the request, and makes the write fail if the client is in the way.
func (c *client) look() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writing {
		return
	}
	c.timer.Reset(lookPeriod)
	if c.slot {
		c.pause()
	}

	if sent := connstats.Sent(c.conn); sent != c.sent {
		c.sent = sent
		c.active = time.Now()
	}
	idle := time.Since(c.active)
	delaysStop := idle >= pausedAfter && notify.Closed(c.stopping)
	keepsOthersOut := idle >= stalledAfter && c.slot && c.handler.crowded()
	if delaysStop || keepsOthersOut {
		extend(c.ResponseWriter, 0)
	}
}

// pause trades the request's slot for a place among the paused requests, if there is room. c.mu is held.
func (c *client) pause() {
	if c.reserved == 0 {
		size := writeSize + c.fetch.sizeAtRest()
		if !c.handler.paused.TryAcquire(size) {
			return
		}
		c.reserved = size
	}

	c.fetch.rest()
	c.slot = false
	<-c.handler.slots
}

// crowded reports whether a new request may be refused, for lack of a slot or of room for its listing.
func (h *handler) crowded() bool {
	return len(h.slots) == cap(h.slots) || h.listed.Load()+listingSizeMax > listingsSizeMax
}

// sizeAtRest estimates the bytes of memory that rest cannot release. f may be nil.
func (f *fetch) sizeAtRest() int64 {
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sending != nil {
		return 0
	}
	return max(usualLeafSize, listingGrowth*f.listed)
}

// rest releases the request's hold, its read-ahead, and its share of listingsSizeMax. f may be nil.
func (f *fetch) rest() {
	if f == nil {
		return
	}
	f.release()

	f.mu.Lock()
	d := f.sending
	f.mu.Unlock()
	if d != nil {
		d.rest()
	}
}

// stoppingKey is the context key of a channel that is closed when the server shuts down.
type stoppingKey struct{}

// announceStop lets the requests of s learn of its Shutdown, which would otherwise wait for paused clients.
func announceStop(s *http.Server) {
	stopping := make(chan struct{})
	s.RegisterOnShutdown(sync.OnceFunc(func() { close(stopping) }))
	s.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), stoppingKey{}, stopping)
	}
}
