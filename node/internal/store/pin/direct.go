package pin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// DirectKind is the kind of the roots of a DirectSet.
const DirectKind = "direct pin"

// DirectSet is the pins that keep one block and none of its links. They have a ledger and a kind of their own.
//
// The root of such a pin is the block under the raw codec. That name has the same multihash and no links, so
// collection, verification, backup and access control need not know about direct pins.
type DirectSet struct {
	*retain.Ledger[Pin]
}

func asRaw(c cid.Cid) cid.Cid { return cid.NewCidV1(cid.Raw, c.Hash()) }

// OpenDirect reads the direct pins' summary from the state, and adds the set to collector.
func OpenDirect(ctx context.Context, collector *retain.Collector, state ds.Batching, readOnly bool) (*DirectSet, error) {
	l, err := retain.OpenLedger[Pin](ctx, state, readOnly, "/directpins", "/directpinsummary")
	if err != nil {
		return nil, err
	}
	s := &DirectSet{l}
	collector.Add(s)
	return s, nil
}

// Put pins a stored block. If name is empty, an existing pin keeps its name.
func (s *DirectSet) Put(ctx context.Context, c cid.Cid, name string) error {
	return s.Update(ctx, c, func(old Pin) Pin {
		return Pin{Cid: c, Name: cmp.Or(name, old.Name), Created: time.Now().UTC(), Direct: true}
	})
}

func (p Pin) directRoot() retain.Root {
	raw := asRaw(p.Cid)
	return retain.Root{Cid: raw, Key: p.Cid, Name: p.Name, Audience: retain.Everyone, Advertise: []cid.Cid{raw}}
}

// Kind implements retain.RootSet.
func (s *DirectSet) Kind() string { return DirectKind }

// Roots implements retain.RootSet.
func (s *DirectSet) Roots(ctx context.Context) (roots []retain.Root, err error) {
	list, err := s.List(ctx)
	for _, p := range list {
		roots = append(roots, p.directRoot())
	}
	return roots, err
}

// Has implements retain.RootSet. It reads all records; only the verification of a lost block asks.
func (s *DirectSet) Has(ctx context.Context, root cid.Cid) bool {
	roots, err := s.Roots(ctx)
	return err != nil || slices.ContainsFunc(roots, func(r retain.Root) bool { return r.Cid == root })
}

// Root implements retain.WatchedSet.
func (s *DirectSet) Root(ctx context.Context, c cid.Cid) (retain.Root, error) {
	p, err := s.Get(ctx, c)
	if err != nil {
		return retain.Root{}, err
	}
	return p.directRoot(), nil
}

// Saved implements retain.RootSet. A pin that has a name here keeps it.
func (s *DirectSet) Saved(ctx context.Context, state ds.Batching) (saved []retain.Saved, err error) {
	list, err := s.ReadSaved(ctx, state)
	for _, p := range list {
		saved = append(saved, retain.Saved{Root: p.directRoot(), Adopt: func(ctx context.Context) (bool, error) {
			if here, err := s.Get(ctx, p.Cid); err == nil && here.Name != "" {
				return false, nil
			}
			return true, s.Update(ctx, p.Cid, func(Pin) Pin { return p })
		}})
	}
	return saved, err
}
