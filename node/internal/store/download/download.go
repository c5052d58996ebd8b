// Package download is the root set of unfinished downloads: partial DAGs that are kept for a limited time, so that
// repeating a get or a pin fetches only the rest.
//
// It fetches nothing, advertises nothing, and gives no peer access to a block.
//
// Invariant: a download is a root only after blocks of it have come from the network, and only until it is
// complete, is removed, expires or is displaced by CountMax later ones.
//
// Read download.go first, which has the records. attempt.go decides when a running download gets one.
package download

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

const (
	// KeptTime is how long a download is kept after its last attempt: long enough to span a week's absence.
	KeptTime = 7 * 24 * time.Hour
	// CountMax bounds the downloads, since every collection walks them all.
	CountMax = 256
)

// ErrUnknown means that a CID is not that of an unfinished download.
var ErrUnknown = errors.New("no unfinished download")

// Download is the record of an unfinished download.
type Download struct {
	Cid     cid.Cid   `json:"cid"`
	Ref     string    `json:"ref"` // as it was asked for: the CID, or a path that leads to it
	Expires time.Time `json:"expires"`
}

// RootCid implements retain.Record.
func (d Download) RootCid() cid.Cid { return d.Cid }

func (d Download) expired() bool { return !time.Now().Before(d.Expires) }

func (d Download) root() retain.Root {
	return retain.Root{Cid: d.Cid, Partial: true, Audience: retain.AsCached}
}

// Set is the unfinished downloads of a repo.
type Set struct {
	life   *lifetime.Lifetime
	ledger *retain.Ledger[Download]

	mu sync.Mutex // held across put, so that concurrent puts respect CountMax
}

// Open reads the downloads' summary from the state. Attempts write to it only while life admits calls.
func Open(ctx context.Context, life *lifetime.Lifetime, state ds.Batching, readOnly bool) (*Set, error) {
	l, err := retain.OpenLedger[Download](ctx, state, readOnly, "/downloads", "/downloadsummary")
	if err != nil {
		return nil, err
	}
	return &Set{life: life, ledger: l}, nil
}

// List returns the downloads that have not expired, the oldest first.
func (s *Set) List(ctx context.Context) ([]Download, error) {
	list, err := s.ledger.List(ctx)
	return slices.DeleteFunc(oldestFirst(list), Download.expired), err
}

// Count returns the number of downloads, expired ones included.
func (s *Set) Count() int { return s.ledger.Count() }

func oldestFirst(list []Download) []Download {
	slices.SortFunc(list, func(a, b Download) int { return a.Expires.Compare(b.Expires) })
	return list
}

// put records a download, after removing those that have expired or exceed CountMax.
func (s *Set) put(ctx context.Context, d Download) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	others, err := s.ledger.List(ctx)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(oldestFirst(others), func(o Download) bool { return o.Cid == d.Cid })
	for ; len(others) > 0 && (len(others) >= CountMax || others[0].expired()); others = others[1:] {
		if err := s.ledger.Remove(ctx, others[0].Cid); err != nil && !errors.Is(err, retain.ErrNotKept) {
			return err
		}
	}
	return s.ledger.Update(ctx, d.Cid, func(Download) Download { return d })
}

// Remove ends a download, whose blocks become cache. The error is ErrUnknown if there is none.
func (s *Set) Remove(ctx context.Context, root cid.Cid) error {
	err := ErrUnknown
	if s.Has(ctx, root) {
		err = s.ledger.Remove(ctx, root)
	}
	if errors.Is(err, retain.ErrNotKept) {
		err = ErrUnknown
	}
	if err != nil {
		return fmt.Errorf("remove download %s: %w", root, err)
	}
	return nil
}

// Kind implements retain.RootSet.
func (s *Set) Kind() string { return "download" }

// Has implements retain.RootSet.
func (s *Set) Has(ctx context.Context, c cid.Cid) bool {
	d, err := s.ledger.Get(ctx, c)
	if err != nil {
		return !errors.Is(err, retain.ErrNotKept)
	}
	return !d.expired()
}

// Roots implements retain.RootSet.
func (s *Set) Roots(ctx context.Context) (roots []retain.Root, err error) {
	list, err := s.List(ctx)
	for _, d := range list {
		roots = append(roots, d.root())
	}
	return roots, err
}

// Saved implements retain.RootSet. An adopted download keeps its expiry.
func (s *Set) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	list, err := s.ledger.ReadSaved(ctx, state)
	for _, d := range slices.DeleteFunc(list, Download.expired) {
		saved = append(saved, retain.Saved{Root: d.root(), Adopt: func(ctx context.Context) (bool, error) {
			if s.Has(ctx, d.Cid) {
				return false, nil
			}
			return true, s.put(ctx, d)
		}})
	}
	return saved, err
}
