// Package catchup fetches the versions of documents that online members report. A removal or demotion needs those of the
// readers and of the leaving devices first, since neither will repeat the edits that it voids. The package decides whom to
// wait for, and for how long. A [Member] does the asking and pulling.
//
// Each member reports once, and one whole pull covers a reported version. So later edits prolong nothing.
//
// Invariant: each reported version of a wanted document has arrived, or [CatchUp.Lacks] says that it has not.
package catchup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

const (
	// patience is how long a member may fail without any progress. It covers a restart, or a change of network.
	patience = 30 * time.Second
	// leavingTime is how long all leaving devices together may send. They can still read meanwhile.
	leavingTime = 2 * time.Minute
	// stayingTime is the same for the other members, since a leaving manager may have invited an accomplice.
	stayingTime = 30 * time.Minute
	// asksMax is how many members are dialled and asked at once.
	asksMax = 64
	// pullsMax leaves a slot for a document that the user opens.
	pullsMax = syncer.PullsMax - 1
)

// Member is another device that has some of the documents. It is safe for concurrent use once Ask has returned.
type Member interface {
	Connection
	// Ask gets the member's report, and returns whether the member is online. One that is too slow to report is.
	Ask(context.Context) (online bool)
	// Differs reports whether the member may have commits that this device lacks. The version is zero if it is unknown.
	Differs(doc commit.ID) (version wire.Digest, differs bool)
	// Pull returns nil once this device has all that the member has of a document. moved means that data has arrived.
	Pull(ctx context.Context, doc commit.ID) (moved bool, err error)
	// Leaves reports whether the member is about to lose its role.
	Leaves() bool
}

// Connection is the way to a Member.
type Connection interface {
	// Dial tries to restore it if it is lost, and reports whether it has made a new one.
	Dial(context.Context) (restored bool)
	// KeepAlive keeps the member from closing it, until the context ends.
	KeepAlive(context.Context)
}

// CatchUp is one catch-up. Its methods must not be called concurrently.
type CatchUp struct {
	sources          []*source
	staying, leaving time.Duration // what is left of stayingTime and leavingTime

	mu      sync.Mutex // guards the following, and the sources during pulls
	fetched map[wire.Digest]bool
}

// source is a member that is online.
type source struct {
	Member
	states  map[commit.ID]state // of the documents that were wanted so far
	queue   []commit.ID         // the awaited ones
	givenUp bool
}

// state is that of one member's version of a document.
type state int

const (
	unwanted state = iota
	awaited
	arrived
	failed // for good
)

// New returns a CatchUp without members.
func New() *CatchUp {
	return &CatchUp{staying: stayingTime, leaving: leavingTime, fetched: make(map[wire.Digest]bool)}
}

// Within returns a context for a wait that must not make the caller fail. It ends after limit, or after half of the
// caller's time.
func Within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, share(ctx, limit))
}

func share(ctx context.Context, limit time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return min(limit, time.Until(end)/2)
	}
	return limit
}

// Ask adds those members that are online.
func (c *CatchUp) Ask(ctx context.Context, members []Member) {
	ctx, cancel := Within(ctx, leavingTime)
	defer cancel()
	var asks errgroup.Group
	asks.SetLimit(asksMax)
	for _, m := range members {
		asks.Go(func() error {
			if ctx.Err() != nil { // hundreds of absent members have used up the time
				return nil
			}
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			defer keepAlive(ctx, m)()
			if m.Ask(ctx) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.sources = append(c.sources, &source{Member: m, states: make(map[commit.ID]state)})
			}
			return nil
		})
	}
	_ = asks.Wait() // none fails
}

func keepAlive(ctx context.Context, to Connection) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { to.KeepAlive(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Fetch waits for the reported versions of some documents. The error is that of ctx.
//
// Most members have the same commits, so they take turns, in the order of their answers. Those who leave come last, and
// so need their short time only for the work that nobody else has.
func (c *CatchUp) Fetch(ctx context.Context, docs []commit.ID) error {
	for _, s := range c.sources {
		c.want(s, docs)
		if len(s.queue) > 0 {
			defer keepAlive(ctx, s)()
		}
	}

	for _, s := range c.sources {
		if !s.Leaves() {
			c.staying -= c.drain(ctx, s, c.staying)
		}
	}
	for _, s := range c.sources {
		if s.Leaves() {
			c.leaving -= c.drain(ctx, s, share(ctx, c.leaving))
		}
	}
	return ctx.Err()
}

func (c *CatchUp) want(s *source, docs []commit.ID) {
	for _, doc := range docs {
		if s.states[doc] == unwanted && c.lacks(s, doc) {
			s.states[doc] = awaited
			s.queue = append(s.queue, doc)
		}
	}
}

// lacks reports whether a member's version has yet to arrive, from that member or from another.
func (c *CatchUp) lacks(s *source, doc commit.ID) bool {
	version, differs := s.Differs(doc)
	c.mu.Lock()
	defer c.mu.Unlock()
	return differs && !c.fetched[version]
}

// drain pulls a member's queue until it is empty, or patience or the limit is used up. It returns the time taken.
func (c *CatchUp) drain(ctx context.Context, s *source, limit time.Duration) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var end time.Time // of patience
	for n := 0; !s.givenUp; n++ {
		moved := c.pullQueue(ctx, s)
		if len(s.queue) == 0 {
			break
		}
		if moved || end.IsZero() {
			n, end = 0, time.Now().Add(patience)
		}

		waiting, stop := context.WithDeadline(ctx, end)
		restored := s.Dial(waiting)
		s.givenUp = !backoff.Sleep(waiting, retry.Pause(n))
		stop()

		// Behind a full line a member takes each connection for dead, and yet answers the next dial. Only a leaving one gets
		// more time for that, since its limit is short.
		if restored && s.Leaves() {
			end = time.Time{}
		}
	}
	return time.Since(began)
}

// pullQueue pulls a member's queue, and reports whether anything has arrived. A worker stops at its first failure, since
// with a silent member each further pull would cost another timeout.
func (c *CatchUp) pullQueue(ctx context.Context, s *source) (moved bool) {
	docs := make(chan commit.ID, len(s.queue))
	for _, doc := range s.queue {
		docs <- doc
	}
	close(docs)

	var again []commit.ID
	var workers sync.WaitGroup
	for range pullsMax {
		workers.Go(func() {
			for doc := range docs {
				now, some := c.pull(ctx, s, doc)
				c.mu.Lock()
				s.states[doc] = now
				moved = moved || some
				if now == awaited {
					again = append(again, doc)
					c.mu.Unlock()
					return
				}
				c.mu.Unlock()
			}
		})
	}
	workers.Wait()

	untried := s.queue[len(s.queue)-len(docs):]
	s.queue = slices.Concat(untried, again)
	return moved
}

// pull makes one attempt to get a member's version of a document.
func (c *CatchUp) pull(ctx context.Context, s *source, doc commit.ID) (_ state, moved bool) {
	if !c.lacks(s, doc) {
		return arrived, false
	}
	moved, err := s.Pull(ctx, doc)
	switch {
	case errors.Is(err, ErrFinal):
		return failed, moved
	case err != nil:
		return awaited, moved
	}

	// A leaving device might report the version of another, and send less.
	if version, _ := s.Differs(doc); version != (wire.Digest{}) && !s.Leaves() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.fetched[version] = true
	}
	return arrived, true
}

// Lacks reports whether an online member's version of a document was wanted, and has not arrived.
func (c *CatchUp) Lacks(doc commit.ID) bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool {
		missed := s.states[doc] == awaited || s.states[doc] == failed
		return missed && c.lacks(s, doc)
	})
}
