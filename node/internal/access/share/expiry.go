package share

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
)

// expiryPauseMax is how long Run sleeps at most: timers stand still while a laptop sleeps, and expiry does not.
const expiryPauseMax = time.Minute

// A deadline is a time in UTC as text of a fixed width, which sorts like the time.
const (
	deadlineLayout = "20060102150405.000000000"
	atOnce         = "00010101000000.000000000"
	never          = ""
)

func deadlineOf(t time.Time) string { return t.UTC().Format(deadlineLayout) }

// deadline returns when the first ticket expires.
func (s Share) deadline() string {
	first := never
	for _, t := range s.Tickets {
		if at := deadlineOf(t.Expires); !t.Expires.IsZero() && (first == never || at < first) {
			first = at
		}
	}
	return first
}

// schedule replaces the deadline of a root. It is called with changing held. A lost index needs no care, since its
// rebuild finds all deadlines.
func (s *Set) schedule(root cid.Cid, at string) {
	key := root.KeyString()
	old, _ := s.index.Get(deadlinePrefix + key)
	if old == at {
		return
	}
	s.index.Set(deadlinePrefix+key, at)
	if i, found := slices.BinarySearch(s.queue, old+key); found {
		s.queue = slices.Delete(s.queue, i, i+1)
	}
	if at == never {
		return
	}
	if s.queue != nil {
		i, _ := slices.BinarySearch(s.queue, at+key)
		s.queue = slices.Insert(s.queue, i, at+key)
	}
	if earliest, _ := s.index.Get(earliestKey); earliest == never || at < earliest {
		s.index.Set(earliestKey, at)
	}
}

// loadQueue reads the deadlines from the index, once. It is called with changing held.
func (s *Set) loadQueue() error {
	if s.queue != nil {
		return nil
	}
	s.queue = []string{}
	err := s.index.Scan(deadlinePrefix, func(key, at string) bool {
		s.queue = append(s.queue, at+key[len(deadlinePrefix):])
		return true
	})
	slices.Sort(s.queue)
	return err
}

// due returns the roots whose deadlines have passed, and the next deadline.
func (s *Set) due(ctx context.Context) (roots []cid.Cid, next string, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()

	// The index has a lower bound of all deadlines, so the queue is loaded only once that has passed.
	now := deadlineOf(time.Now())
	err = s.withIndex(ctx, func() (err error) {
		next, err = s.index.Get(earliestKey)
		if next == never || next > now {
			return err
		}
		return s.loadQueue()
	})
	if err != nil {
		return nil, never, err
	}
	if next == never || next > now {
		return nil, next, nil
	}

	// The queue is sorted, and each entry is a deadline followed by a root.
	next = never
	for _, entry := range s.queue {
		if at := entry[:len(now)]; at > now {
			next = at
			break
		}
		root, _ := cid.Cast([]byte(entry[len(now):])) // schedule has written it
		roots = append(roots, root)
	}
	// The bound was that of a deadline which has since been removed or moved.
	if len(roots) == 0 {
		s.index.Set(earliestKey, next)
	}
	return roots, next, nil
}

// sweep removes the expired and withdrawn tickets, and returns how long it is until the next sweep.
func (s *Set) sweep(ctx context.Context) (pause time.Duration, err error) {
	roots, next, err := s.due(ctx)
	ended := false
	for _, root := range roots {
		failed := s.end(ctx, root, func(Ticket) bool { return false })
		ended = ended || failed == nil
		if !errors.Is(failed, ErrNotShared) {
			err = cmp.Or(err, failed)
		}
	}
	if ended {
		return 0, err // their other tickets have set new deadlines
	}
	if at, invalid := time.Parse(deadlineLayout, next); invalid == nil {
		return min(time.Until(at), expiryPauseMax), err
	}
	return expiryPauseMax, err
}

// Run ends tickets when they expire, until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	for !s.o.ReadOnly {
		pause, err := s.sweep(ctx)
		if err != nil && ctx.Err() == nil {
			s.o.Logger.Warn("cannot end an expired share", "err", err)
		}
		select {
		case <-time.After(pause):
		case <-s.issued:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}
