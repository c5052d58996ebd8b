package share

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

const (
	// sharesMax is how many shares a node has at most. An online node keeps about 1 kB in memory for each.
	sharesMax = 1 << 16
	// recordPrefix and a root are the key of its record.
	recordPrefix = "/shares"
	// ticketsMax is how many valid tickets a share has at most. Each costs a provider record.
	ticketsMax = 256
)

// Errors that callers branch on.
var (
	// ErrNotShared means that there is no such share or ticket.
	ErrNotShared = errors.New("not shared")
	// ErrSharesMax means that there are too many shares.
	ErrSharesMax = fmt.Errorf("the limit of %d shares is reached: remove some with p2pnode shares rm", sharesMax)
)

// Options says how to open a Set. All fields but LastWithdrawal are required.
type Options struct {
	State    ds.Batching
	Indexes  *derived.DB
	ReadOnly bool
	// LastWithdrawal is the path of a file outside the repo; see last_withdrawal.go.
	LastWithdrawal string
	// Protect makes the stored blocks below a root private, before it gets a ticket that needs proof.
	Protect func(ctx context.Context, root cid.Cid) error
	// AcceptVersion checks that a new version is stored, and protects a private one, at the cost of its changes. It
	// returns their size in bytes.
	AcceptVersion func(ctx context.Context, old, next cid.Cid, private bool) (added uint64, _ error)
	// Changed gets a share whenever its tickets or its head change. An ended share has none. It must not block.
	Changed func(Share)
	// Ended gets the root of a share after some of its tickets were withdrawn or have expired. It must not block.
	Ended func(root cid.Cid)
	// Unprovide ends the provider records of tickets.
	Unprovide func(ctx context.Context, keys ...cid.Cid) error
	// Remove deletes the blocks of an ended share, unless something else needs them. It also gets the key of a live share.
	Remove func(ctx context.Context, root cid.Cid) error
	Logger *slog.Logger
}

// Set is the shares of a repo. Its methods are safe for concurrent use.
type Set struct {
	opened    uint64 // in Unix milliseconds, as the sequence of a head
	ledger    *retain.Ledger[record]
	withdrawn *tombstones
	o         Options
	overdue   []cid.Cid     // at Open: see Watch
	issued    chan struct{} // a token when the next expiry may have changed
	allPaused bool          // whatever the records say: see PauseAll

	publishing sync.Mutex // held across Publish
	versions   sync.Map   // the live shares by their keys; written with changing held

	changing sync.Mutex     // guards the following fields; held from the reading of a record to its writing
	index    *derived.Table // see index.go
	queue    []string       // the index's deadlines, each followed by its root, sorted; nil until one has passed
}

// Open reads only the live shares and those of which a ticket has ended, unless the index is lost.
func Open(ctx context.Context, o Options) (_ *Set, err error) {
	s := &Set{opened: uint64(time.Now().UnixMilli()), o: o, issued: make(chan struct{}, 1), index: o.Indexes.Table("shares"),
		withdrawn: &tombstones{state: o.State, known: make(map[string]bool)}}
	s.ledger, err = retain.OpenLedger[record](ctx, o.State, o.ReadOnly, recordPrefix, "/sharesummary")
	if err != nil {
		return nil, err
	}
	s.overdue, _, err = s.due(ctx)
	if err == nil {
		err = s.loadLive(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, root := range s.overdue {
		x, err := s.stored(ctx, root)
		if err == nil {
			err = s.withdrawn.recall(ctx, x.ticketIDs()...)
		}
		if err != nil {
			s.index.Drop() // a rebuild skips an illegible record
			return nil, fmt.Errorf("open shares: %w", err)
		}
	}
	return s, nil
}

// withValidTickets returns a share without the tickets that have expired or were withdrawn.
func (s *Set) withValidTickets(x Share) Share {
	if s.allPaused {
		x = x.asPaused()
	}
	now := time.Now()
	return x.without(func(t Ticket) bool { return t.expired(now) || s.Withdrawn(t.Secret) })
}

// Recall prepares Withdrawn for a ticket that may be in no record.
func (s *Set) Recall(ctx context.Context, secret ticket.Secret) error {
	return s.withdrawn.recall(ctx, secret.ID())
}

// Withdrawn reports, without I/O, whether a ticket in a record or a recalled one was withdrawn.
func (s *Set) Withdrawn(secret ticket.Secret) bool { return s.withdrawn.has(secret.ID()) }

// stored returns the record of a share as it is.
func (s *Set) stored(ctx context.Context, root cid.Cid) (Share, error) {
	r, err := s.ledger.Get(ctx, root)
	if errors.Is(err, retain.ErrNotKept) {
		err = ErrNotShared
	}
	return r.share(), err
}

// Get returns a share with its valid tickets, or ErrNotShared if it has none.
func (s *Set) Get(ctx context.Context, root cid.Cid) (Share, error) {
	x, err := s.stored(ctx, root)
	x = s.withValidTickets(x)
	if err == nil && len(x.Tickets) == 0 {
		err = ErrNotShared
	}
	return x, err
}

// Newest returns a share with its newest valid ticket alone, which is paused only if all are. If all have expired a
// moment ago, it is the newest of those.
func (s *Set) Newest(ctx context.Context, root cid.Cid) (Share, error) {
	x, err := s.stored(ctx, root)
	if valid := s.withValidTickets(x); len(valid.Tickets) > 0 {
		x = valid
	}
	if working := x.without(isPaused); len(working.Tickets) > 0 {
		x = working
	}
	if err == nil && s.Withdrawn(x.Newest().Secret) {
		err = ErrNotShared
	}
	x.Tickets = []Ticket{x.Newest()}
	return x, err
}

// List returns the shares that have valid tickets, in the order of their CIDs.
func (s *Set) List(ctx context.Context) (list []Share, err error) {
	records, err := s.ledger.List(ctx)
	for _, r := range records {
		if x := s.withValidTickets(r.share()); len(x.Tickets) > 0 {
			list = append(list, x)
		}
	}
	return list, err
}

// Legible returns the shares that can be read, each with its valid tickets. It waits for no change.
func (s *Set) Legible(ctx context.Context) (list []Share) {
	for _, r := range s.ledger.Legible(ctx) {
		list = append(list, s.withValidTickets(r.share()))
	}
	return list
}

// First returns the start of List, without proof of completeness, and how many shares follow it. That number includes
// the shares that Run is about to end.
func (s *Set) First(ctx context.Context, limit int) (list []Share, more int, _ error) {
	due, _, err := s.due(ctx)
	more = s.ledger.Count()
	if err != nil || limit == 0 {
		return nil, more, err
	}
	for e, err := range ds.QueryIter(ctx, s.o.State, query.Query{Prefix: recordPrefix, Limit: limit + len(due)}) {
		var r record
		if err := cmp.Or(err, json.Unmarshal(e.Value, &r)); err != nil {
			return nil, 0, fmt.Errorf("list shares: %w", err)
		}
		if x := s.withValidTickets(r.share()); len(x.Tickets) == 0 {
			more--
		} else if len(list) < limit {
			list = append(list, x)
		}
	}
	return list, max(more-len(list), 0), nil
}

// CheckName fails if a name is too long for a ticket.
func CheckName(name string) error {
	if len(name) > ticket.NameSizeMax {
		return fmt.Errorf("name of %d bytes exceeds the limit of %d; choose a shorter one", len(name), ticket.NameSizeMax)
	}
	return nil
}

// Issue adds a ticket with the terms of t and a new secret to the share of a stored DAG, which x describes. It
// returns the share with that ticket alone, which is on disk by then.
func (s *Set) Issue(ctx context.Context, x Share, t Ticket) (Share, error) {
	if err := CheckName(t.Name); err != nil {
		return Share{}, err
	}
	rand.Read(t.Secret[:]) // it never fails
	t.Created, t.Expires = time.Now().UTC(), t.Expires.UTC().Truncate(time.Second)
	x.Created, x.Tickets = t.Created, []Ticket{t}
	_, err := s.merge(ctx, x)
	return x, err
}

// merge adds those tickets of x to its share that are new and not withdrawn, or takes its later head. It reports
// whether the share has changed.
func (s *Set) merge(ctx context.Context, x Share) (changed bool, err error) {
	if s.o.ReadOnly {
		return false, disk.ErrReadOnly
	}

	// The blocks are labelled private before a ticket for them is stored.
	if slices.ContainsFunc(x.Tickets, Ticket.keepsPrivate) {
		if err := s.o.Protect(ctx, x.Content()); err != nil {
			return false, err
		}
	}

	s.changing.Lock()
	defer s.changing.Unlock()
	old, err := s.stored(ctx, x.Cid)
	switch {
	case err == nil:
		x.Created, x.InPlace = old.Created, x.InPlace && (old.InPlace || x.IsLive())
	case !errors.Is(err, ErrNotShared):
		return false, err
	case s.ledger.Count() >= sharesMax:
		return false, ErrSharesMax
	}

	// Leave out the tickets that are withdrawn or known already.
	if err := s.withdrawn.recall(ctx, x.ticketIDs()...); err != nil {
		return false, err
	}
	x = x.without(func(t Ticket) bool {
		return s.Withdrawn(t.Secret) || slices.ContainsFunc(old.Tickets, func(o Ticket) bool { return o.Secret == t.Secret })
	})
	if later := err == nil && x.Live.Head.Sequence > old.Live.Head.Sequence; len(x.Tickets) == 0 && !later {
		return false, nil
	}

	x.Tickets = append(s.withValidTickets(old).Tickets, x.Tickets...)
	if len(x.Tickets) > ticketsMax {
		return false, fmt.Errorf("the share has reached the limit of %d tickets: withdraw some with p2pnode shares rm", ticketsMax)
	}
	if err := s.write(ctx, old, x); err != nil {
		return false, err
	}

	if slices.ContainsFunc(x.Tickets, func(t Ticket) bool { return t.Expires.After(time.Now()) }) {
		notify.Send(s.issued)
	}
	return true, nil
}

// write replaces the record of a share, or removes it if no ticket is left. It is called with changing held.
func (s *Set) write(ctx context.Context, old, x Share) (err error) {
	if len(x.Tickets) == 0 {
		err = s.ledger.Remove(ctx, x.Cid)
	} else {
		err = s.ledger.Update(ctx, x.Cid, func(record) record { return record{Share: x} })
	}
	if err != nil {
		s.index.Drop() // the record may have been written
		return err
	}
	s.reindex(old, x)
	s.o.Changed(x)
	return nil
}

// Kind implements retain.RootSet.
func (s *Set) Kind() string { return "share" }

// Has implements retain.RootSet.
func (s *Set) Has(ctx context.Context, root cid.Cid) bool { return s.ledger.Has(ctx, root) }

// Watch implements retain.WatchedSet. It first reports the shares of which a ticket has ended since their record was written.
func (s *Set) Watch(f func(context.Context, cid.Cid)) {
	s.ledger.Watch(f)
	for _, root := range s.overdue {
		f(context.Background(), root)
	}
}

// Root implements retain.WatchedSet.
func (s *Set) Root(ctx context.Context, root cid.Cid) (retain.Root, error) {
	r, err := s.ledger.Get(ctx, root)
	return s.withValidTickets(r.share()).Root(), err
}

// Roots implements retain.RootSet. A share without a valid ticket is kept, but served to no peer, until Run ends
// it.
func (s *Set) Roots(ctx context.Context) (roots []retain.Root, err error) {
	records, err := s.ledger.List(ctx)
	for _, r := range records {
		roots = append(roots, s.withValidTickets(r.share()).Root())
	}
	return roots, err
}

// Saved implements retain.RootSet. The first entry has no CID if there are withdrawals to adopt. Tickets that have
// expired, or were withdrawn here or there, are left out, and so are shares without others. Those that are new here are
// paused.
func (s *Set) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	theirs, err := readTombstones(ctx, state)
	if err != nil {
		return nil, err // any of the tickets may have been withdrawn
	}
	if len(theirs) > 0 {
		saved = append(saved, retain.Saved{Adopt: func(ctx context.Context) (bool, error) { return s.adoptWithdrawals(ctx, theirs) }})
	}
	records, err := s.ledger.ReadSaved(ctx, state)
	for _, r := range records {
		if err := s.withdrawn.recall(ctx, r.share().ticketIDs()...); err != nil {
			return nil, err
		}
		x := s.withValidTickets(r.share()).without(func(t Ticket) bool { _, is := theirs[t.Secret.ID()]; return is })
		if len(x.Tickets) > 0 {
			x = s.asRestored(ctx, x)
			saved = append(saved, retain.Saved{Root: x.Root(), Adopt: func(ctx context.Context) (bool, error) { return s.merge(ctx, x) }})
		}
	}
	return saved, err
}
