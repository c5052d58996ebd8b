package share

import (
	"context"
	"errors"
	"strconv"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/derived"
)

// The index spares Open, a withdrawal and an expiry the reading of other shares. These are its keys.
const (
	ticketPrefix   = "ticket/"    // and a ticket's ID → its root
	deadlinePrefix = "deadline/"  // and a root → the deadline at which its record is out of date
	livePrefix     = "live/"      // and the key of a live share is set
	earliestKey    = "earliest"   // → a deadline that no other precedes
	tombstonesKey  = "tombstones" // → their number
	internetKey    = "internet"   // is set once a record has had an internet ticket
)

// withIndex calls f, and once more after a rebuild if f finds the index lost. It is called with changing held.
func (s *Set) withIndex(ctx context.Context, f func() error) error {
	if err := f(); !errors.Is(err, derived.ErrLost) {
		return err
	}
	if err := s.index.Rebuild(func() error { return s.fillIndex(ctx) }); err != nil {
		return err
	}
	return f()
}

func (s *Set) fillIndex(ctx context.Context) error {
	withdrawn, err := readTombstones(ctx, s.o.State)
	if err != nil {
		return err
	}
	s.queue = nil
	s.index.Set(tombstonesKey, strconv.Itoa(len(withdrawn)))
	for _, r := range s.ledger.Legible(ctx) {
		s.reindex(Share{}, r.share())
		for _, t := range r.share().Tickets {
			if _, is := withdrawn[t.Secret.ID()]; is {
				s.schedule(r.Cid, atOnce)
			}
		}
	}
	return ctx.Err()
}

// reindex enters the change of a record. It is called with changing held.
func (s *Set) reindex(before, after Share) {
	for _, t := range before.Tickets {
		s.index.Set(ticketPrefix+t.Secret.ID(), "")
	}
	for _, t := range after.Tickets {
		s.index.Set(ticketPrefix+t.Secret.ID(), after.Cid.KeyString())
		if t.Internet {
			s.index.Set(internetKey, "true")
		}
	}
	if after.IsLive() && len(after.Tickets) > 0 {
		s.index.Set(livePrefix+after.Cid.KeyString(), "true")
		s.versions.Store(after.Cid, after)
	} else if after.IsLive() {
		s.index.Set(livePrefix+after.Cid.KeyString(), "")
		s.versions.Delete(after.Cid)
	}
	s.schedule(after.Cid, after.deadline())
}

// rootOf returns the root whose record has a ticket, or cid.Undef. It is called with changing held.
func (s *Set) rootOf(ctx context.Context, id string) (root cid.Cid, err error) {
	err = s.withIndex(ctx, func() error {
		value, err := s.index.Get(ticketPrefix + id)
		if value != "" {
			root, err = cid.Cast([]byte(value))
		}
		return err
	})
	return root, err
}

// MayUseInternet is false only if no share has an internet ticket.
func (s *Set) MayUseInternet() bool {
	s.changing.Lock()
	defer s.changing.Unlock()
	value, err := s.index.Get(internetKey)
	return value != "" || err != nil
}
