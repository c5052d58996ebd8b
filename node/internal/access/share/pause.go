package share

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// A backup cannot know which of its tickets were withdrawn after it was made. So a ticket that a restore adds, or that a
// rollback or a backup in use as a repo brings back, is paused: it keeps its share's blocks, and can expire or be
// withdrawn, but lets nobody read until the owner resumes it.

// Paused reports whether any of the share's tickets is paused.
func (s Share) Paused() bool { return slices.ContainsFunc(s.Tickets, isPaused) }

func isPaused(t Ticket) bool { return t.Paused }

// asRestored returns another repo's share as a restore adds it: only a ticket that works here already is not paused.
func (s *Set) asRestored(ctx context.Context, x Share) Share {
	here, _ := s.stored(ctx, x.Cid) // without a legible record, none works here
	x.Tickets = slices.Clone(x.Tickets)
	for i, t := range x.Tickets {
		x.Tickets[i].Paused = !slices.ContainsFunc(here.Tickets, func(h Ticket) bool { return h.Secret == t.Secret && !h.Paused })
	}
	return x
}

// PauseAll pauses every ticket, and returns how many shares it has changed. It precedes all use of the Set. Unless save
// is true, the records stay as they are, and the pause lasts as long as the Set.
func (s *Set) PauseAll(ctx context.Context, save bool) (changed int, _ error) {
	working := slices.DeleteFunc(s.Legible(ctx), func(x Share) bool { return len(x.without(isPaused).Tickets) == 0 })
	s.allPaused = !save
	for _, x := range working {
		// Nothing but a label hides the blocks of a public share. One that cannot be saved counts all the same.
		if !slices.ContainsFunc(x.Tickets, Ticket.keepsPrivate) {
			if err := s.o.Protect(ctx, x.Content()); err != nil && save {
				return changed, err
			}
		}
		if !save {
			s.o.Changed(x.asPaused())
		} else if err := s.savePause(ctx, x); err != nil {
			return changed, err
		}
		changed++
	}
	return changed, nil
}

func (s *Set) savePause(ctx context.Context, x Share) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	old, err := s.stored(ctx, x.Cid)
	if err != nil {
		return err
	}
	return s.write(ctx, old, x.asPaused())
}

func (s Share) asPaused() Share {
	s.Tickets = slices.Clone(s.Tickets)
	for i := range s.Tickets {
		s.Tickets[i].Paused = true
	}
	return s
}

// Resume ends the pause of all tickets of a share, and returns the share.
func (s *Set) Resume(ctx context.Context, root cid.Cid) (Share, error) {
	return s.resume(ctx, root, func(Ticket) bool { return true })
}

// ResumeTicket ends the pause of the ticket with an ID, and returns its share.
func (s *Set) ResumeTicket(ctx context.Context, id string) (Share, error) {
	root, err := s.RootOf(ctx, id)
	if err != nil {
		return Share{}, err
	}
	return s.resume(ctx, root, func(t Ticket) bool { return t.Secret.ID() == id })
}

// resume fails with ErrNotShared if no chosen ticket is valid.
func (s *Set) resume(ctx context.Context, root cid.Cid, chosen func(Ticket) bool) (Share, error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	old, err := s.stored(ctx, root)
	if err != nil {
		return Share{}, err
	}
	x := s.withValidTickets(old)
	if !slices.ContainsFunc(x.Tickets, chosen) {
		return Share{}, ErrNotShared
	}

	changed := false
	for i, t := range x.Tickets {
		if t.Paused && chosen(t) {
			x.Tickets[i].Paused, changed = false, true
		}
	}
	if !changed {
		return x, nil
	}
	if s.o.ReadOnly {
		return Share{}, disk.ErrReadOnly
	}
	x.Live.Restored = x.IsLive() // a paused share takes no version, so this is early enough
	return x, s.write(ctx, old, x)
}
