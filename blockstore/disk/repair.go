package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
)

// repairPause is the least time between a failed repair and the next, for which operations wait.
const repairPause = time.Second

// A repair replaces the damaged index of an open store. It outlasts the operation that began it.
type repair struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the following are set
	err    error
	ended  time.Time
}

// index returns the current index. One that a repair has closed fails with ErrIndex.
func (s *Store) index() *index.Index { return s.current.Load() }

// Repairs counts the repairs of the index since Open. Each may bring back deleted blocks that were not yet compacted.
func (s *Store) Repairs() int64 { return s.repairs.Load() }

// withRepair calls f, and once more after a repair if f finds the index damaged. It is called within an operation, and
// without s.compacting.
func (s *Store) withRepair(ctx context.Context, f func() error) error {
	err := f()
	if !errors.Is(err, ErrIndex) || s.readOnly {
		return err
	}
	if err := s.awaitRepair(ctx); err != nil {
		return err
	}
	return f()
}

// lookup returns where a block is.
func (s *Store) lookup(ctx context.Context, mh string) (l index.Location, held bool, err error) {
	err = s.withRepair(ctx, func() error {
		l, held, err = s.index().Lookup(mh)
		return err
	})
	return l, held, err
}

// each lists the index, after the repair of known damage. Damage that it finds itself is repaired by the next operation.
func (s *Store) each(ctx context.Context, visit func(index.Entry) bool) error {
	if err := s.awaitRepair(ctx); err != nil {
		return err
	}
	return s.index().Each(visit)
}

// awaitRepair repairs the index of a writable store if it is known to be damaged.
func (s *Store) awaitRepair(ctx context.Context) error {
	if s.readOnly || !s.index().Incomplete() {
		return nil
	}
	r, err := s.beginRepair()
	if err != nil {
		return err
	}
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// beginRepair returns the repair that is running, or else a new one.
func (s *Store) beginRepair() (*repair, error) {
	s.gate.Lock()
	defer s.gate.Unlock()
	if s.closed {
		return nil, ErrClosed
	}

	// All callers share a running repair. After a failed one, the next waits out the rest of repairPause.
	var pause time.Duration
	if last := s.repair; last != nil {
		select {
		case <-last.done:
		default:
			return last, nil
		}
		if last.err != nil {
			pause = repairPause - time.Since(last.ended)
		}
	}

	// Other operations may wait for the repair too, so no caller's context ends it. Close does, and waits for it.
	ctx, cancel := context.WithCancel(context.Background())
	r := &repair{cancel: cancel, done: make(chan struct{})}
	s.repair = r
	s.ops.Go(func() {
		defer close(r.done)
		defer cancel()
		select {
		case <-time.After(pause):
		case <-ctx.Done(): // which ends the rebuild at once
		}
		if err := s.reopenIndex(ctx); err != nil {
			r.err = fmt.Errorf("%w, which failed: %w", ErrIndex, err)
		}
		r.ended = time.Now()
	})
	return r, nil
}

// reopenIndex treats a damaged index as Open does after a crash: it checks the entries, and rebuilds them if need be.
func (s *Store) reopenIndex(ctx context.Context) error {
	// A compaction must not cut a segment by a listing from before the repair, which brings back deleted blocks.
	s.compacting.Lock()
	defer s.compacting.Unlock()
	if !s.index().Incomplete() {
		return nil
	}
	if err := cmp.Or(s.CheckMount(), s.roomForIndex()); err != nil {
		return err
	}

	// The committer is idle from here on, since it refuses all work while the index is damaged.
	_ = s.committer.submit(context.Background(), &request{seal: true})
	if err := s.index().Close(); err != nil {
		return err
	}

	next := &Store{dir: s.dir, opts: s.opts, segs: s.segs} // readers must not see its unfinished index
	var at appendPoint
	err := next.openIndex(ctx)
	if err == nil {
		at, err = next.recover(ctx)
	}
	if err != nil {
		return errors.Join(err, next.closeIndex())
	}
	if at.writer != nil {
		at.writer.Close() // the committer begins a new segment
	}

	s.repairs.Add(1) // first, so that it is counted for every user of the new index
	s.current.Store(next.index())
	s.opts.Logger.Info("index is repaired", "dir", s.dir, "blocks", s.index().State().Blocks)
	return nil
}
