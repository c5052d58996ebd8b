package namesys

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// A record is renewed after half its lifetime, but within these bounds. The upper one is Kubo's period, which
	// keeps up with the churn of DHT servers.
	renewalMin, renewalMax = 30 * time.Second, 4 * time.Hour
	// The pause after renewals that all failed doubles between these bounds.
	retryMin, retryMax = 2 * time.Second, time.Minute
	// renewalsRunning is how many names are renewed at once.
	renewalsRunning = 8
	// sleepMax bounds a wait, because timers stand still while a laptop sleeps and records expire all the same.
	sleepMax = 10 * time.Minute
)

func renewalPeriod(lifetime time.Duration) time.Duration {
	return min(max(cmp.Or(lifetime, LifetimeDefault)/2, renewalMin), renewalMax)
}

// now is the time without its monotonic reading, so that comparisons count a machine's sleep.
func now() time.Time { return time.Now().Round(0) }

// Run renews the names of all keys, first at once, until ctx ends.
func (s *System) Run(ctx context.Context) error {
	defer s.checks.stop()
	ids, err := entryIDs(ctx, s.o.State)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	for _, id := range ids {
		s.schedule.hurry(id)
	}
	for pause := retryMin; ; {
		due := s.schedule.take(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if s.renewAll(ctx, due, pause) {
			pause = retryMin
			continue
		}
		backoff.Sleep(ctx, pause) // the network is down, so the other names can wait too
		pause = backoff.Delay(pause, retryMax, 1)
	}
}

// renewAll renews names and schedules their next turn. It reports whether any succeeded.
func (s *System) renewAll(ctx context.Context, ids []peer.ID, retry time.Duration) bool {
	var (
		running   sync.WaitGroup
		succeeded atomic.Bool
	)
	for _, id := range ids {
		running.Go(func() {
			period, err := s.renew(ctx, id)
			if err != nil {
				s.o.Logger.Debug("renew a name", "name", nameOf(id), "err", err)
				period = retry
			} else {
				succeeded.Store(true)
			}
			if period > 0 {
				s.schedule.notAfter(id, now().Add(period))
			}
		})
	}
	running.Wait()
	return succeeded.Load()
}

// renew extends and sends the last record of a name, and returns the time until the next renewal: 0 for a name
// without a key or a record.
func (s *System) renew(ctx context.Context, id peer.ID) (time.Duration, error) {
	_, key, err := s.keyOf(ctx, id)
	if errors.Is(err, ErrNoKey) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	e, err := readEntry(ctx, s.o.State, id)
	if err != nil || !e.last.exists() {
		return 0, err
	}
	found, _ := s.search(ctx, id) // if the network cannot be asked, it will not take the record either
	if e, err = s.reconcile(ctx, id, key, found); err != nil {
		return 0, err
	}
	return renewalPeriod(e.Lifetime), s.send(ctx, id, e.last)
}

// reconcile returns the entry to send, given the network's record. A later record there was published from
// another machine, or after the backup that this state comes from, and is adopted: an old value must not come back.
func (s *System) reconcile(ctx context.Context, id peer.ID, key crypto.PrivKey, found Record) (entry, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	e, err := readEntry(ctx, s.o.State, id)
	if err != nil {
		return e, err
	}
	before := e.last
	rival := found.exists() && found.Sequence >= before.Sequence && (found.Value != before.Value || found.Sequence > before.Sequence)
	switch {
	case rival && e.Pending:
		if e.last.Sequence, err = e.next(found); err == nil {
			e.last, err = sign(key, e.last, cmp.Or(e.Lifetime, LifetimeDefault))
		}
	case found.follows(before):
		e.last = found
	}
	if err == nil {
		e.last, err = e.extended(key)
	}
	if err != nil || bytes.Equal(e.last.Data, before.Data) {
		return e, err
	}
	// An extension alone need not be durable, so a name stays alive on a full disk.
	if err := s.save(ctx, id, e); err != nil && e.Pending && rival {
		return e, err
	}
	return e, nil
}

// extended returns the last record, signed again unless it is valid for most of a lifetime.
func (e entry) extended(key crypto.PrivKey) (Record, error) {
	lifetime := cmp.Or(e.Lifetime, LifetimeDefault)
	if time.Until(e.last.Expires) > lifetime-min(renewalPeriod(lifetime), lifetime)/2 {
		return e.last, nil
	}
	return sign(key, e.last, lifetime)
}

// schedule holds when each name is due.
type schedule struct {
	changed chan struct{} // holds a token after a change

	mu  sync.Mutex // guards the following
	due map[peer.ID]time.Time
}

func newSchedule() *schedule {
	return &schedule{changed: make(chan struct{}, 1), due: make(map[peer.ID]time.Time)}
}

func (s *schedule) hurry(id peer.ID) { s.notAfter(id, now()) }

// notAfter makes a name due at a time, unless it is due earlier.
func (s *schedule) notAfter(id peer.ID, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.due[id]; !ok || at.Before(old) {
		s.due[id] = at
	}
	notify.Send(s.changed)
}

// take waits for names that are due, and removes them. It returns nil when ctx ends.
func (s *schedule) take(ctx context.Context) []peer.ID {
	for {
		ids, next := s.takeDue()
		if len(ids) > 0 {
			return ids
		}
		var timer <-chan time.Time // nil without names: such a node never wakes up
		if !next.IsZero() {
			timer = time.After(min(time.Until(next), sleepMax))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-timer:
		}
	}
}

// takeDue removes the names that have been due longest, and returns when the next one is.
func (s *schedule) takeDue() (ids []peer.ID, next time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(s.due), func(a, b peer.ID) int { return s.due[a].Compare(s.due[b]) }) {
		if len(ids) == renewalsRunning || s.due[id].After(now()) {
			return ids, s.due[id]
		}
		ids = append(ids, id)
		delete(s.due, id)
	}
	return ids, time.Time{}
}
