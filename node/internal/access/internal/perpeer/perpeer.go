// Package perpeer limits the work that runs for each peer at a time.
//
// Invariant: work beyond the limit waits, in order, and only for other work of the same peer.
package perpeer

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"
)

// Slots has a queue for each peer with running or waiting work. The zero value works, and is safe for concurrent use.
type Slots struct {
	mu     sync.Mutex // guards the following field, and the queues' counts
	queues map[peer.ID]*queue
}

type queue struct {
	running *semaphore.Weighted
	count   int // running or waiting
}

// Acquire waits until a peer has fewer than limit slots in use, and takes one until release is called. All calls must
// pass the same limit. The error is that of ctx.
func (s *Slots) Acquire(ctx context.Context, p peer.ID, limit int) (release func(), _ error) {
	q := s.join(p, limit)
	if err := q.running.Acquire(ctx, 1); err != nil {
		s.leave(p, q)
		return nil, err
	}
	return func() { q.running.Release(1); s.leave(p, q) }, nil
}

func (s *Slots) join(p peer.ID, limit int) *queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		s.queues = make(map[peer.ID]*queue)
	}
	if s.queues[p] == nil {
		s.queues[p] = &queue{running: semaphore.NewWeighted(int64(limit))}
	}
	s.queues[p].count++
	return s.queues[p]
}

func (s *Slots) leave(p peer.ID, q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q.count--
	if q.count == 0 {
		delete(s.queues, p)
	}
}
