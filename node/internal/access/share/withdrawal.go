package share

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// RootOf returns the root of the share that has the ticket with an ID, or ErrNotShared.
func (s *Set) RootOf(ctx context.Context, id string) (cid.Cid, error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	root, err := s.rootOf(ctx, id)
	if !root.Defined() {
		return cid.Undef, cmp.Or(err, ctx.Err(), ErrNotShared)
	}
	return root, nil
}

// Fate reports whether the ticket with an ID is valid, which a paused one is, and else when it was withdrawn. That is zero if
// it has expired or is unknown.
func (s *Set) Fate(ctx context.Context, root cid.Cid, id string) (valid bool, withdrawn time.Time, _ error) {
	x, err := s.Get(ctx, root)
	if err != nil && !errors.Is(err, ErrNotShared) {
		return false, time.Time{}, err
	}

	// The tombstone is read last, since a withdrawal writes it first.
	withdrawn, err = s.withdrawn.since(ctx, id)
	return err == nil && withdrawn.IsZero() && slices.Contains(x.ticketIDs(), id), withdrawn, err
}

// Withdraw ends the ticket with an ID, and returns its root. The last ticket takes the share with it.
func (s *Set) Withdraw(ctx context.Context, id string) (cid.Cid, error) {
	root, err := s.RootOf(ctx, id)
	if err != nil {
		return cid.Undef, err
	}
	return root, s.end(ctx, root, func(t Ticket) bool { return t.Secret.ID() == id })
}

// Unshare withdraws all tickets of a root.
func (s *Set) Unshare(ctx context.Context, root cid.Cid) error {
	return s.end(ctx, root, func(Ticket) bool { return true })
}

// end withdraws the chosen tickets of a share, and removes those that are no longer valid. With the last ticket
// it removes the blocks.
func (s *Set) end(ctx context.Context, root cid.Cid, chosen func(Ticket) bool) error {
	before, after, err := s.removeTickets(ctx, root, chosen)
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
	roots := []cid.Cid{root, before.Live.Head.Root, before.Live.Previous}
	for _, r := range slices.Backward(before.Live.Replaced) {
		roots = append(roots, r.Root)
	}
	for _, c := range slices.Compact(roots) {
		if c.Defined() {
			err = cmp.Or(err, s.o.Remove(ctx, c))
		}
	}
	return err
}

// removeTickets removes the chosen and the invalid tickets from a share's record. The tombstones are written first and
// take effect by themselves, so a crash cannot undo a withdrawal.
func (s *Set) removeTickets(ctx context.Context, root cid.Cid, chosen func(Ticket) bool) (before, after Share, err error) {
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
	if _, err := s.addTombstones(ctx, ids); err != nil {
		return before, after, err
	}
	for id := range ids {
		s.noteLastWithdrawal(id) // any one will do, since their tombstones were written together
		break
	}
	after = s.withValidTickets(before)
	s.o.Changed(after)
	s.o.Ended(root)
	return before, after, s.write(ctx, before, after)
}

// adoptWithdrawals applies the tombstones of another repo, and reports whether any was new.
func (s *Set) adoptWithdrawals(ctx context.Context, theirs map[string]int64) (bool, error) {
	if s.o.ReadOnly {
		return false, disk.ErrReadOnly
	}
	s.changing.Lock()
	added, err := s.addTombstones(ctx, theirs)
	s.changing.Unlock()
	if err == nil {
		_, err = s.sweep(ctx)
	}
	return added, err
}

// addTombstones writes tombstones, and reports whether any was new. The records of their tickets are due until they are
// rewritten. It is called with changing held.
func (s *Set) addTombstones(ctx context.Context, at map[string]int64) (bool, error) {
	if len(at) == 0 {
		return false, nil
	}
	count := 0
	err := s.withIndex(ctx, func() error {
		value, err := s.index.Get(tombstonesKey)
		count, _ = strconv.Atoi(value) // it is a number unless the index is lost
		return err
	})
	if err != nil {
		return false, err
	}
	added, err := s.withdrawn.add(ctx, at)
	count += added
	if err == nil && count > tombstonesMax+tombstoneBatch {
		count, err = s.withdrawn.trim(ctx, at)
	}
	if err != nil {
		s.index.Drop() // some may have been written
		return false, err
	}
	s.index.Set(tombstonesKey, strconv.Itoa(count))
	for id := range at {
		if root, _ := s.rootOf(ctx, id); root.Defined() { // after an error the next rebuild finds it
			s.schedule(root, atOnce)
		}
	}
	return added > 0, nil
}
