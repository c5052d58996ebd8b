package dht

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// freshMax is how many newly journalled CIDs are queued in memory to overtake the backlog. Further
	// ones join the backlog.
	freshMax = 1024
	// bulkMin is the size of a batch of CIDs that goes straight to the backlog, so that a large import does not
	// delay the CIDs added after it.
	bulkMin = 64
	// backlogPageMax is how many CIDs of the backlog are in memory at once.
	backlogPageMax = 16384

	retryMin       = time.Second // between two attempts
	retryMax       = 10 * time.Minute
	growthInterval = 30 * time.Second // between two checks of the routing table's size
	// replicationRetryMax is the longest wait before under-replicated records are sent again.
	replicationRetryMax = 2 * time.Minute
	// outagePause is the minimum backoff, even if the outage ends sooner.
	outagePause = 10 * time.Second
)

// freshQueue is a bounded queue of new CIDs, which are provided ahead of the journal's backlog.
type freshQueue struct {
	wake    chan struct{} // signalled when hashes is not empty
	backlog chan struct{} // signalled when the journal has pending entries

	mu     sync.Mutex // guards hashes
	hashes []multihash.Multihash
}

func newFreshQueue() freshQueue {
	return freshQueue{wake: make(chan struct{}, 1), backlog: make(chan struct{}, 1)}
}

func (f *freshQueue) add(hashes []multihash.Multihash) {
	f.mu.Lock()
	fits := len(hashes) < bulkMin && len(f.hashes)+len(hashes) <= freshMax
	if fits {
		f.hashes = append(f.hashes, hashes...)
	}
	f.mu.Unlock()
	if fits {
		notify.Send(f.wake)
	} else {
		notify.Send(f.backlog)
	}
}

// take removes and returns the oldest hash, or nil if there is none.
func (f *freshQueue) take() multihash.Multihash {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.hashes) == 0 {
		return nil
	}
	h := f.hashes[0]
	f.hashes = f.hashes[1:]
	if len(f.hashes) > 0 {
		notify.Send(f.wake) // for the next worker
	}
	return h
}

// clear empties the queue. Its hashes are still pending in the journal.
func (f *freshQueue) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hashes = nil
}

// provideFresh provides newly journalled CIDs, concurrently with the backlog.
func (d *DHT) provideFresh(ctx context.Context, c *core) {
	var workers sync.WaitGroup
	for range provideWorkers {
		workers.Go(func() {
			for {
				if !notify.Wait(ctx, d.fresh.wake) {
					return
				}
				if d.waitPeers(ctx, c) != nil {
					return
				}
				h := d.fresh.take()
				if h != nil && d.provideSorted(ctx, c, []item{d.itemOf(ctx, h)}) == 0 {
					notify.Send(d.fresh.backlog)
				}
			}
		})
	}
	workers.Wait()
}

// provideBacklog provides the entries that an earlier run, an import or a failure left pending in the journal. It
// backs off while attempts fail.
func (d *DHT) provideBacklog(ctx context.Context, c *core) {
	notify.Send(d.fresh.backlog)
	growth := time.NewTicker(growthInterval)
	defer growth.Stop()
	checkedSize := 0
	var retry replicationRetry

	for attempt := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-growth.C:
			if retry.due(&d.underReplicated) {
				checkedSize = 0
			}
			checkedSize = d.requeueUnderReplicated(ctx, c, checkedSize)
			continue
		case <-d.fresh.backlog:
		}

		if d.waitPeers(ctx, c) != nil {
			return
		}
		hashes := d.backlogPage(ctx)
		if len(hashes) == 0 {
			continue
		}
		done := d.provideAll(ctx, c, d.sortedItems(ctx, hashes))

		// The backlog is empty if a page that was not full has succeeded entirely. Otherwise another pass follows: at
		// once after some progress, and after a backoff without any.
		if done == len(hashes) && done < backlogPageMax {
			attempt = 0
			continue
		}
		notify.Send(d.fresh.backlog)
		if done > 0 {
			attempt = 0
			continue
		}
		attempt++
		d.waitRetry(ctx, c, attempt)
	}
}

func (d *DHT) backlogPage(ctx context.Context) []multihash.Multihash {
	var hashes []multihash.Multihash
	for e, err := range d.journal.pending(ctx) {
		if err != nil {
			if ctx.Err() == nil {
				d.log.Warn("read provider journal", "error", err)
			}
			continue
		}
		hashes = append(hashes, e.hash)
		if len(hashes) == backlogPageMax {
			break
		}
	}
	return hashes
}

// requeueUnderReplicated requeues the records that reached at most half of the peers that would accept them now.
// They were sent while the network was small, or while most of it was cut off.
//
// before is the routing table's size at the last check, or 0 to force a check. The journal is checked each time the
// table has doubled, until it holds a full set of replicas. The result is the next call's before: it changes only
// after a check, or when the table has lost half of its peers.
func (d *DHT) requeueUnderReplicated(ctx context.Context, c *core, before int) int {
	size := min(c.RoutingTable().Size(), replicas)
	if 2*size <= before {
		return size
	}
	grown := size > before && (size >= replicas || size >= 2*before)
	if !grown {
		return before
	}

	var hashes []multihash.Multihash
	for e, err := range d.journal.provided(ctx, journalDone) {
		if err == nil && 2*e.reach <= size {
			hashes = append(hashes, e.hash)
		}
		if len(hashes) == backlogPageMax {
			size = before // there are more: check again next time
			break
		}
	}
	if len(hashes) == 0 {
		return size
	}

	if err := d.journal.add(ctx, hashes); err != nil && ctx.Err() == nil {
		d.log.Warn("reprovide after network growth", "error", err)
		return before
	}
	notify.Send(d.fresh.backlog)
	return size
}

// replicationRetry schedules checks for records that few peers accepted although the routing table had more. Part
// of the network was cut off then, and may be back now.
type replicationRetry struct {
	wait time.Duration
	next time.Time
}

// due reports whether to check now. underReplicated is set when such a record is sent, and cleared here.
func (r *replicationRetry) due(underReplicated *atomic.Bool) bool {
	if !underReplicated.Load() {
		r.wait = 0
		return false
	}
	if time.Now().Before(r.next) {
		return false
	}
	r.wait = max(growthInterval, backoff.Delay(r.wait, replicationRetryMax, 1))
	r.next = time.Now().Add(r.wait)
	underReplicated.Store(false)
	return true
}

// waitRetry waits out the backoff of an attempt. It returns early if a routing table with few peers has grown, or
// if an outage seems to be over.
func (d *DHT) waitRetry(ctx context.Context, c *core, attempt int) {
	began, peers := time.Now(), func() int { return len(d.host.Network().Peers()) }
	cut := outage{lowest: peers()}
	deadline := time.NewTimer(retryDelay(attempt, retryMin, retryMax))
	defer deadline.Stop()
	tick := time.NewTicker(retryMin)
	defer tick.Stop()
	size := c.RoutingTable().Size()
	for size >= tableLow || c.RoutingTable().Size() <= size {
		if cut.over(peers()) && time.Since(began) >= outagePause {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-deadline.C:
			return
		case <-tick.C:
		}
	}
}

// outage guesses the end of a network partition: the number of connected peers has risen by half from its lowest.
type outage struct{ lowest int }

func (o *outage) over(peers int) bool {
	o.lowest = min(o.lowest, peers)
	return peers >= o.lowest+max(2, o.lowest/2)
}

// retryDelay doubles from least to most, with ±50 % jitter so that peers that failed together do not retry together.
func retryDelay(attempt int, least, most time.Duration) time.Duration {
	wait := backoff.Delay(least, most, attempt-1)
	return wait/2 + rand.N(wait)
}

// waitPeers returns once the routing table has a peer. It polls, because kad-dht has no event for that.
func (d *DHT) waitPeers(ctx context.Context, c *core) error {
	return poll(ctx, func() bool { return c.RoutingTable().Size() > 0 })
}
