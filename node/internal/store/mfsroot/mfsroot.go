// Package mfsroot is the root set of MFS, the mutable folder of Kubo's files API. It has one record: the folder's
// current CID. Package kubo/internal/mfs edits the folder.
//
// It fetches nothing, advertises nothing, and gives no peer access to a block, so a link in MFS cannot publish private
// content.
//
// Invariant: the record is on disk when Swap returns, and the repo names this kind of root before it has a record.
package mfsroot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// ErrChanged means that another call has changed the record since it was read.
var ErrChanged = errors.New("the root of MFS has changed")

// Record is the state of MFS. The zero Record is an empty folder.
type Record struct {
	Cid      cid.Cid   `json:"cid"`
	Complete bool      `json:"complete,omitempty"` // every block below Cid was stored, so a missing one is damage
	Restored []cid.Cid `json:"restored,omitempty"` // folders of other repos that are not linked into Cid yet
}

// RootCid implements retain.Record.
func (r Record) RootCid() cid.Cid { return r.Cid }

func (r Record) equal(o Record) bool {
	return r.Cid == o.Cid && r.Complete == o.Complete && slices.Equal(r.Restored, o.Restored)
}

func (r Record) roots() (roots []retain.Root) {
	if r.Cid.Defined() {
		roots = append(roots, retain.Root{Cid: r.Cid, Partial: !r.Complete, OnDemand: true, Mutable: true})
	}
	for _, c := range r.Restored {
		roots = append(roots, retain.Root{Cid: c, Partial: true, OnDemand: true, Mutable: true})
	}
	return roots
}

// slot is the ledger's key of the record: the identity CID of no bytes. A fixed key makes a change one transaction.
func slot() cid.Cid { return cid.NewCidV1(cid.Raw, []byte{0, 0}) }

// Set is the MFS root of a repo.
type Set struct {
	collector *retain.Collector
	ledger    *retain.Ledger[Record]

	mu sync.Mutex // held across Swap
}

// Open reads the record's summary from the state, and adds the set to the collector.
func Open(ctx context.Context, collector *retain.Collector, state ds.Batching, readOnly bool) (*Set, error) {
	l, err := retain.OpenLedger[Record](ctx, state, readOnly, "/mfs", "/mfssummary")
	if err != nil {
		return nil, err
	}
	s := &Set{collector: collector, ledger: l}
	collector.Add(s)
	return s, nil
}

// Get returns the record. A lost one is an error, never an empty folder.
func (s *Set) Get(ctx context.Context) (Record, error) { return s.ledger.Only(ctx, slot()) }

// Swap replaces the record if it is still old, and returns ErrChanged otherwise. The caller keeps the new blocks from
// collection until it returns.
func (s *Set) Swap(ctx context.Context, old, next Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch now, err := s.Get(ctx); {
	case err != nil:
		return err
	case !now.equal(old):
		return ErrChanged
	case now.equal(next):
		return nil
	}
	return s.ledger.Update(ctx, slot(), func(Record) Record { return next })
}

// Kind implements retain.RootSet.
func (s *Set) Kind() string { return "MFS root" }

// Roots implements retain.RootSet.
func (s *Set) Roots(ctx context.Context) ([]retain.Root, error) {
	r, err := s.Get(ctx)
	return r.roots(), err
}

// Has implements retain.RootSet.
func (s *Set) Has(ctx context.Context, c cid.Cid) bool {
	r, err := s.Get(ctx)
	return err != nil || r.Cid == c || slices.Contains(r.Restored, c)
}

// Saved implements retain.RootSet. A saved folder becomes the root of an empty MFS, and replaces no other.
func (s *Set) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	list, err := s.ledger.ReadSaved(ctx, state)
	for _, r := range list {
		for _, root := range r.roots() {
			saved = append(saved, retain.Saved{Root: root, Adopt: func(ctx context.Context) (bool, error) {
				return s.adopt(ctx, root.Cid)
			}})
		}
	}
	return saved, err
}

// adopt takes over the MFS folder c of a saved state, in a restore. It becomes the root if there is none and its root
// block is here; otherwise it is listed in Restored, which keeps its blocks from collection.
func (s *Set) adopt(ctx context.Context, c cid.Cid) (changed bool, _ error) {
	_, complete, err := s.collector.Survey(ctx, c)
	if err != nil {
		return false, fmt.Errorf("look for its blocks: %w", err)
	}
	_, lost := s.collector.Store().Size(ctx, c)
	for {
		old, err := s.Get(ctx)
		if err != nil || old.Cid == c || slices.Contains(old.Restored, c) {
			return false, err
		}
		next := old
		if old.Cid.Defined() || lost != nil { // MFS cannot be used without its root block
			next.Restored = append(slices.Clip(old.Restored), c)
		} else {
			next.Cid, next.Complete = c, complete
		}
		if err := s.Swap(ctx, old, next); !errors.Is(err, ErrChanged) {
			return err == nil, err
		}
	}
}
