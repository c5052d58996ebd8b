package pin

import (
	"context"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Following is the record of a pin that moves to each new version of a name or a live ticket.
type Following struct {
	Key      cid.Cid   `json:"key"` // of the record; derived from Ref
	Ref      string    `json:"ref"`
	Private  bool      `json:"private,omitempty"` // Ref is a ticket
	Cid      cid.Cid   `json:"cid"`               // the newest version that is stored in full
	Sequence uint64    `json:"sequence"`
	Name     string    `json:"name,omitempty"`
	Created  time.Time `json:"created"`
}

// RootCid implements retain.Record.
func (f Following) RootCid() cid.Cid { return f.Key }

// root leaves the blocks of a ticket as private as they came.
func (f Following) root() retain.Root {
	r := retain.Root{Cid: f.Cid, Key: f.Key, Name: f.Name}
	if !f.Private {
		r.Audience, r.Advertise = retain.Everyone, []cid.Cid{f.Cid}
	}
	return r
}

// FollowingSet is the following pins. They are no records of Set, or a move would take an ordinary pin of the old
// version with it.
type FollowingSet struct {
	*retain.Ledger[Following]
}

// OpenFollowing reads the following pins' summary from the state, and adds the set to collector.
func OpenFollowing(ctx context.Context, collector *retain.Collector, state ds.Batching, readOnly bool) (*FollowingSet, error) {
	l, err := retain.OpenLedger[Following](ctx, state, readOnly, "/followingpins", "/followingpinsummary")
	if err != nil {
		return nil, err
	}
	s := &FollowingSet{l}
	collector.Add(s)
	return s, nil
}

// Put writes a record, unless the present one has a later version.
func (s *FollowingSet) Put(ctx context.Context, f Following) error {
	return s.Update(ctx, f.Key, func(old Following) Following {
		if old.Sequence > f.Sequence {
			return old
		}
		return f
	})
}

// Kind implements retain.RootSet.
func (s *FollowingSet) Kind() string { return "following pin" }

// Roots implements retain.RootSet.
func (s *FollowingSet) Roots(ctx context.Context) (roots []retain.Root, err error) {
	list, err := s.List(ctx)
	for _, f := range list {
		roots = append(roots, f.root())
	}
	return roots, err
}

// Has implements retain.RootSet.
func (s *FollowingSet) Has(ctx context.Context, root cid.Cid) bool {
	list, err := s.List(ctx)
	return err != nil || slices.ContainsFunc(list, func(f Following) bool { return f.Cid == root })
}

// Root implements retain.WatchedSet.
func (s *FollowingSet) Root(ctx context.Context, key cid.Cid) (retain.Root, error) {
	f, err := s.Get(ctx, key)
	return f.root(), err
}

// Saved implements retain.RootSet.
func (s *FollowingSet) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	list, err := s.ReadSaved(ctx, state)
	for _, f := range list {
		saved = append(saved, retain.Saved{Root: f.root(), Adopt: func(ctx context.Context) (bool, error) {
			if here, err := s.Get(ctx, f.Key); err == nil && here.Sequence >= f.Sequence {
				return false, nil
			}
			return true, s.Put(ctx, f)
		}})
	}
	return saved, err
}
