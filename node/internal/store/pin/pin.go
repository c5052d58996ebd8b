// Package pin is the root set of pins: complete DAGs that are kept until they are unpinned, advertised by a provider
// record for their CID, and served to every peer. A private pin only keeps them.
//
// It fetches nothing. Read pin.go first: Set is the smallest retain.RootSet, and the model for a new kind of root.
// DirectSet pins single blocks, and FollowingSet the newest version of a name or a live ticket.
//
// Invariant: a pin is on disk when Put returns.
package pin

import (
	"cmp"
	"context"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Pin is the record of a pinned root.
type Pin struct {
	Cid     cid.Cid   `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created"`
	Private bool      `json:"private,omitempty"`  // it neither advertises nor publishes its blocks
	InPlace bool      `json:"in_place,omitempty"` // its leaves may lie in the user's files alone
	Direct  bool      `json:"direct,omitempty"`   // a record of the DirectSet
}

// RootCid implements retain.Record.
func (p Pin) RootCid() cid.Cid { return p.Cid }

func (p Pin) root() retain.Root {
	if p.Private {
		return retain.Root{Cid: p.Cid, Name: p.Name, InPlace: p.InPlace, Audience: retain.TicketHolders} // of which it has none
	}
	return retain.Root{Cid: p.Cid, Name: p.Name, InPlace: p.InPlace, Audience: retain.Everyone, Advertise: []cid.Cid{p.Cid}}
}

// Set is the pins of a repo.
type Set struct{ *retain.Ledger[Pin] }

// Open reads the pins' summary from the state.
func Open(ctx context.Context, state ds.Batching, readOnly bool) (*Set, error) {
	l, err := retain.OpenLedger[Pin](ctx, state, readOnly, "/pins", "/pinsummary")
	if err != nil {
		return nil, err
	}
	return &Set{l}, nil
}

// Put pins a DAG whose blocks are stored. If name is empty, an existing pin keeps its name.
func (s *Set) Put(ctx context.Context, root cid.Cid, name string) error {
	return s.PutAll(ctx, []cid.Cid{root}, name)
}

// PutAll is Put for many roots, with few syncs.
func (s *Set) PutAll(ctx context.Context, roots []cid.Cid, name string) error {
	return s.UpdateAll(ctx, roots, func(root cid.Cid, old Pin) Pin {
		return Pin{Cid: root, Name: cmp.Or(name, old.Name), Created: time.Now().UTC()}
	})
}

// PutPrivate is Put for a DAG whose blocks are labelled as private. An existing public pin stays public.
func (s *Set) PutPrivate(ctx context.Context, root cid.Cid, name string) error {
	return s.Update(ctx, root, func(old Pin) Pin {
		return Pin{Cid: root, Name: cmp.Or(name, old.Name), Created: time.Now().UTC(), Private: old.Private || !old.Cid.Defined()}
	})
}

// PutInPlace is Put for a DAG whose leaves are references. An existing pin with copies keeps them.
func (s *Set) PutInPlace(ctx context.Context, root cid.Cid, name string) error {
	return s.Update(ctx, root, func(old Pin) Pin {
		return Pin{Cid: root, Name: cmp.Or(name, old.Name), Created: time.Now().UTC(), InPlace: old.InPlace || !old.Cid.Defined()}
	})
}

// Kind implements retain.RootSet.
func (s *Set) Kind() string { return "pin" }

// Roots implements retain.RootSet.
func (s *Set) Roots(ctx context.Context) (roots []retain.Root, err error) {
	list, err := s.List(ctx)
	for _, p := range list {
		roots = append(roots, p.root())
	}
	return roots, err
}

// Root implements retain.WatchedSet.
func (s *Set) Root(ctx context.Context, c cid.Cid) (retain.Root, error) {
	p, err := s.Get(ctx, c)
	return p.root(), err
}

// Saved implements retain.RootSet. A public pin that has a name here keeps it, and a private one replaces none.
func (s *Set) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	list, err := s.ReadSaved(ctx, state)
	for _, p := range list {
		saved = append(saved, retain.Saved{Root: p.root(), Adopt: func(ctx context.Context) (bool, error) {
			here, err := s.Get(ctx, p.Cid)
			namedAndPublic := here.Name != "" && !here.Private
			if err == nil && (p.Private || namedAndPublic) {
				return false, nil
			}
			return true, s.Update(ctx, p.Cid, func(here Pin) Pin {
				p.InPlace = p.InPlace && (here.InPlace || !here.Cid.Defined())
				return p
			})
		}})
	}
	return saved, err
}
