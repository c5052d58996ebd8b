package namesys

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// checkWait is how long a search may delay the lookups of an own name. A slow or absent network must not take a site
// off its own server.
const checkWait = 2 * time.Second

// checks are the searches for later records of own names, at most one for each. They outlast their lookups.
type checks struct {
	tasks sync.WaitGroup

	mu      sync.Mutex // guards the following
	running map[peer.ID]check
	stopped bool
}

type check struct {
	released <-chan struct{} // closed when the search has ended, or after checkWait
	cancel   context.CancelFunc
}

// await starts a search unless one is running, and waits for it until checkWait after its start.
func (c *checks) await(ctx context.Context, id peer.ID, search func(context.Context)) {
	if released := c.start(id, search); released != nil {
		notify.Wait(ctx, released)
	}
}

// start returns nil after stop.
func (c *checks) start(id peer.ID, search func(context.Context)) (released <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if running, ok := c.running[id]; ok || c.stopped {
		return running.released
	}
	ctx, cancel := context.WithCancel(context.Background())
	wait, release := context.WithTimeout(ctx, checkWait)
	c.running[id] = check{wait.Done(), cancel}
	c.tasks.Go(func() {
		defer cancel()
		defer release()
		search(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.running, id)
	})
	return wait.Done()
}

// stop ends all searches.
func (c *checks) stop() {
	c.mu.Lock()
	c.stopped = true
	for _, running := range c.running {
		running.cancel()
	}
	c.mu.Unlock()
	c.tasks.Wait()
}
