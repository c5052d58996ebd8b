package attach

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// graceTime is how long a new attachment is kept until a document lists it.
const graceTime = 24 * time.Hour

// A record says how much of an attachment is here. A listed root without one is partial.
//
// A record keeps its blocks for as long as it exists, listed or not. So "complete" stays true even if a crash comes
// between the release of a root and the removal of its record.
type record struct {
	Cid   cid.Cid   `json:"cid"`
	State state     `json:"state"`
	Size  int64     `json:"size,omitempty"` // bytes of all blocks; declared, unless it is complete
	Until time.Time `json:"until,omitzero"` // the end of graceTime; zero once the root was listed
	// Copied means that the attachment came from other devices, or that one has confirmed a complete copy.
	Copied bool `json:"copied,omitempty"`
}

type state string

const (
	partial  state = "partial"  // the stored blocks are kept
	complete state = "complete" // all blocks are stored and kept, so a missing one is damage
	declined state = "declined" // too large or malformed: nothing is kept
)

// RootCid implements retain.Record.
func (r record) RootCid() cid.Cid { return r.Cid }

func (r record) root() retain.Root {
	return retain.Root{Cid: r.Cid, Partial: r.State != complete, OnDemand: true, Audience: retain.AsCached}
}

func (r record) inGrace() bool { return time.Now().Before(r.Until) }

// update changes the record of a root; the zero State stands for none. It ends the grace of a listed root, and
// removes the record of a root that is neither listed nor in its grace. It reports whether anything has changed.
func (s *Set) update(ctx context.Context, root cid.Cid, change func(*record)) (changed bool, _ error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	old, err := s.ledger.Get(ctx, root)
	if err != nil && !errors.Is(err, retain.ErrNotKept) {
		return false, err
	}
	next := old
	change(&next)
	if s.isListed(root) {
		next.Until = time.Time{}
	} else if !next.inGrace() {
		next = record{}
	}
	switch {
	case next == old:
		return false, nil
	case next.State == "":
		return true, s.ledger.Remove(ctx, root)
	}
	next.Cid = root
	return true, s.ledger.Update(ctx, root, func(record) record { return next })
}

// settle adapts a record to a change of the listings.
func (s *Set) settle(ctx context.Context, root cid.Cid) error {
	_, err := s.update(ctx, root, func(*record) {})
	return err
}

// setState records the state of a listed root. One that is complete stays so.
func (s *Set) setState(ctx context.Context, root cid.Cid, to state, size int64) error {
	_, err := s.update(ctx, root, func(r *record) {
		if r.State != complete {
			r.State, r.Size, r.Copied = to, size, to == complete
		}
	})
	return err
}

// Added takes over a new attachment, whose blocks are stored, hidden and leased. It stays for a day, and from its
// first listing for as long as a document lists it.
func (s *Set) Added(ctx context.Context, root cid.Cid, size int64) error {
	if err := s.o.Blocks.Assign(ctx, root); err != nil {
		return err
	}
	_, err := s.update(ctx, root, func(r *record) { *r = record{State: complete, Size: size, Until: time.Now().Add(graceTime).UTC()} })
	return err
}

// Status describes an attachment on this node.
type Status struct {
	Size     int64 // bytes of all its blocks; 0 unless it is complete or a Fetch was allowed
	Complete bool
	Copied   bool // another device has had all of it
}

// Status returns the zero Status for a root that is unknown or declined.
func (s *Set) Status(ctx context.Context, root cid.Cid) Status {
	r, _ := s.ledger.Get(ctx, root) // an unreadable record fails collection and Fetch
	return Status{Size: r.Size, Complete: r.State == complete, Copied: r.Copied}
}

// Kind implements retain.RootSet.
func (*Set) Kind() string { return "attachment" }

// Roots implements retain.RootSet. It first removes the records that have outlived their root.
func (s *Set) Roots(ctx context.Context) (roots []retain.Root, _ error) {
	s.Load()
	if s.damage != nil {
		return nil, s.damage
	}
	records, err := s.ledger.List(ctx)
	if err != nil {
		return nil, err
	}

	// A record is out of date if its root is listed but still has a grace time, or is neither listed nor in grace. If
	// settling does not remove it, it still counts.
	recorded := make(map[cid.Cid]bool)
	for _, r := range records {
		listed := s.isListed(r.Cid)
		listedSince := listed && !r.Until.IsZero()
		expired := !listed && !r.inGrace()
		if listedSince || expired {
			if s.settle(ctx, r.Cid) == nil && !s.ledger.Has(ctx, r.Cid) {
				continue
			}
		}
		recorded[r.Cid] = true
		if r.State != declined {
			roots = append(roots, r.root())
		}
	}

	// A listed root without a record is a partial root.
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, l := range s.listings {
		if !recorded[l.root] {
			roots = append(roots, record{Cid: l.root}.root())
		}
	}
	return roots, nil
}

// Has implements retain.RootSet.
func (s *Set) Has(ctx context.Context, c cid.Cid) bool { return s.isListed(c) || s.ledger.Has(ctx, c) }

// Saved implements retain.RootSet. A restored root has a grace period, since its document is restored after it.
func (s *Set) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, _ error) {
	records, err := s.ledger.ReadSaved(ctx, state)
	listed, listErr := replica.StoredAttachments(ctx, state)
	recorded := make(map[cid.Cid]bool)
	for _, r := range records {
		recorded[r.Cid] = true
	}
	for _, roots := range listed {
		for _, root := range roots {
			if !recorded[root] {
				recorded[root], records = true, append(records, record{Cid: root})
			}
		}
	}
	for _, r := range records {
		if r.State != declined {
			saved = append(saved, retain.Saved{Root: r.root(), Adopt: func(ctx context.Context) (bool, error) { return s.adopt(ctx, r) }})
		}
	}
	policies, policyErr := s.policy.saved(ctx, state)
	if listErr != nil {
		listErr = fmt.Errorf("%w: %w", retain.ErrDamaged, listErr)
	}
	return append(saved, policies...), errors.Join(err, listErr, policyErr)
}

func (s *Set) adopt(ctx context.Context, saved record) (changed bool, _ error) {
	if saved.State == "" {
		return false, nil
	}
	return s.update(ctx, saved.Cid, func(r *record) {
		savedIsBetter := r.State != complete && saved.State == complete
		if r.State == "" || savedIsBetter {
			*r = record{Cid: saved.Cid, State: saved.State, Size: saved.Size, Until: time.Now().Add(graceTime).UTC()}
		}
	})
}
