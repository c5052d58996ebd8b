package share

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// expiryPauseMax is how long Run sleeps at most: timers stand still while a laptop sleeps, and expiry does not.
const expiryPauseMax = time.Minute

// Withdraw ends the ticket with an ID, and returns its root. The last ticket takes the share with it.
func (s *Set) Withdraw(ctx context.Context, id string) (cid.Cid, error) {
	is := func(t Ticket) bool { return t.Secret.ID() == id }
	for _, r := range s.ledger.Legible(ctx) {
		if slices.ContainsFunc(r.share().Tickets, is) {
			return r.Cid, s.end(ctx, r.Cid, is)
		}
	}
	if err := ctx.Err(); err != nil {
		return cid.Undef, err
	}
	return cid.Undef, ErrNotShared
}

// Unshare withdraws all tickets of a root.
func (s *Set) Unshare(ctx context.Context, root cid.Cid) error {
	return s.end(ctx, root, func(Ticket) bool { return true })
}

// end withdraws the chosen tickets of a share, clears away those that are over, and with the last one the blocks.
func (s *Set) end(ctx context.Context, root cid.Cid, chosen func(Ticket) bool) error {
	before, after, err := s.strike(ctx, root, chosen)
	if err != nil {
		return err
	}
	if before.Legacy() && !after.Legacy() {
		// Its blocks have no labels, and may outlast the removal or come back with an index rebuild.
		if err := s.o.Protect(ctx, root); err != nil {
			s.o.Logger.Warn("cannot make the blocks of an ended share private", "err", err)
		}
	}
	var keys []cid.Cid
	for _, t := range before.without(func(t Ticket) bool { return slices.Contains(after.Tickets, t) }).Tickets {
		keys = append(keys, t.Secret.Key())
	}
	if err := s.o.Unprovide(ctx, keys...); err != nil || len(after.Tickets) > 0 {
		return err
	}
	return s.o.Remove(ctx, root)
}

// strike changes the record. The tombstones are written first and take effect by themselves, so a crash cannot undo
// a withdrawal.
func (s *Set) strike(ctx context.Context, root cid.Cid, chosen func(Ticket) bool) (before, after Share, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if before, err = s.stored(ctx, root); err != nil {
		return before, after, err
	}
	if s.o.ReadOnly {
		return before, after, disk.ErrReadOnly
	}
	ids := make(map[string]int64)
	for _, t := range before.Tickets {
		if chosen(t) {
			ids[t.Secret.ID()] = time.Now().Unix()
		}
	}
	if _, err := s.withdrawn.add(ctx, ids); err != nil {
		return before, after, err
	}
	after = s.live(before)
	s.o.Changed(after)
	return before, after, s.write(ctx, after)
}

// adoptWithdrawals applies the tombstones of another repo, and reports whether any was new.
func (s *Set) adoptWithdrawals(ctx context.Context, theirs *tombstones) (bool, error) {
	if s.o.ReadOnly {
		return false, disk.ErrReadOnly
	}
	added, err := s.withdrawn.add(ctx, theirs.at)
	if err == nil {
		_, err = s.sweep(ctx)
	}
	return added, err
}

// sweep clears away the tickets that are over, and returns how long it is until the next sweep.
func (s *Set) sweep(ctx context.Context) (pause time.Duration, err error) {
	next := time.Now().Add(expiryPauseMax)
	if s.ledger.Count() == 0 {
		return expiryPauseMax, nil
	}
	for _, r := range s.ledger.Legible(ctx) {
		x := r.share()
		live := s.live(x).Tickets
		if len(live) < len(x.Tickets) {
			if failed := s.end(ctx, x.Cid, func(Ticket) bool { return false }); !errors.Is(failed, ErrNotShared) {
				err = errors.Join(err, failed)
			}
		}
		for _, t := range live {
			if t.expired(next) {
				next = t.Expires
			}
		}
	}
	return time.Until(next), err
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
