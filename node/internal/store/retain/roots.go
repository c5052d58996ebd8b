package retain

import (
	"context"
	"errors"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// A RootSet is one kind of root, such as pins or shares. A Ledger does most of the work.
type RootSet interface {
	// Kind names the roots in the singular, such as "pin". The repo records it, so it never changes. It has no slash.
	Kind() string
	// Roots returns all roots. An error means that some may be missing, and stops collection.
	Roots(ctx context.Context) ([]Root, error)
	// Has reports whether c is one of the roots. When in doubt, it is.
	Has(ctx context.Context, c cid.Cid) bool
	// Saved returns the roots of this kind in the state of another repo or of a backup, and changes
	// nothing. After an error, those that could be read are returned all the same.
	Saved(ctx context.Context, state ds.Batching) ([]Saved, error)
}

// A WatchedSet is a RootSet that reports its changes, so that access control can follow the audiences of its roots.
// The roots of any other set must have the audience AsCached.
type WatchedSet interface {
	RootSet
	// Watch has f called after a root was added, changed or removed.
	Watch(f func(ctx context.Context, key cid.Cid))
	// Root returns the root of a record, or ErrNotKept.
	Root(ctx context.Context, key cid.Cid) (Root, error)
}

// Root is a DAG that is kept.
type Root struct {
	Kind      string // of its set; filled in by the Collector
	Cid       cid.Cid
	Key       cid.Cid // of its record, if that is not Cid
	Name      string
	Partial   bool // blocks may be missing, as in an unfinished download
	OnDemand  bool // missing blocks are normal, and no sign of an unfinished download
	InPlace   bool // leaves may lie in the user's files alone
	Audience  Audience
	Advertise []cid.Cid // keys of its provider records

	// MayTurnPrivate means that the audience can narrow to TicketHolders, as when the public one of two tickets ends.
	MayTurnPrivate bool
	// Mutable marks a folder of MFS. A restore takes it even if blocks are lost, and its public blocks stay public.
	Mutable bool
}

// Audience says which peers a root lets read its blocks.
type Audience int

// The audiences.
const (
	// AsCached adds no readers: the blocks are served as they would be without the root.
	AsCached Audience = iota
	// TicketHolders are the peers that prove a valid ticket.
	TicketHolders
	// Everyone may read, even blocks that a private root holds too.
	Everyone
)

// Saved is a root of another repo.
type Saved struct {
	Root
	// Adopt makes it a root here, with its name and audience, once its blocks are stored. It reports
	// whether anything has changed. The caller provides Advertise.
	Adopt func(context.Context) (bool, error)
}

// Add registers a root set. All must be added before the Collector is used.
func (k *Collector) Add(set RootSet) {
	k.sets = append(k.sets, set)
	if watched, ok := set.(WatchedSet); ok {
		watched.Watch(func(ctx context.Context, key cid.Cid) {
			was := k.counts.Peek(key)
			k.counts.Changed(recordID(set, key))
			if k.watch != nil {
				k.watch(ctx, key, was)
			}
		})
	}
}

// Watch has f called after a root of a WatchedSet was added, changed or removed, with the classes that
// reached it before. It must be set before the Collector is used.
func (k *Collector) Watch(f func(ctx context.Context, root cid.Cid, was refcount.Class)) { k.watch = f }

// Roots returns the roots of all sets, in the order of Add, or an error if some may be missing.
func (k *Collector) Roots(ctx context.Context) (all []Root, err error) {
	for _, set := range k.sets {
		roots, err := set.Roots(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range roots {
			r.Kind = set.Kind()
			all = append(all, r)
		}
	}
	return all, nil
}

// Absent returns the roots that should be complete, but whose first block is missing from the store.
func (k *Collector) Absent(ctx context.Context) (absent []Root, err error) {
	roots, err := k.Roots(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range roots {
		inFile := r.InPlace && k.files != nil && k.files.IsLeaf(r.Cid)
		if r.Partial || inFile || ctx.Err() != nil {
			continue
		}
		if _, err := k.store.Size(ctx, r.Cid); errors.Is(err, block.ErrNotFound) {
			absent = append(absent, r)
		}
	}
	return absent, ctx.Err()
}

// Saved returns the roots of all kinds in the state of another repo or of a backup. After an error, such
// as ErrUnknownKind, those that could be read are returned all the same.
func (k *Collector) Saved(ctx context.Context, state ds.Batching) (all []Saved, err error) {
	err = k.checkKinds(ctx, state)
	for _, set := range k.sets {
		saved, setErr := set.Saved(ctx, state)
		for _, s := range saved {
			s.Kind = set.Kind()
			all = append(all, s)
		}
		err = errors.Join(err, setErr)
	}
	return all, err
}

// isRoot reports whether c is a root of any set.
func (k *Collector) isRoot(ctx context.Context, c cid.Cid) bool {
	return slices.ContainsFunc(k.sets, func(set RootSet) bool { return set.Has(ctx, c) })
}
