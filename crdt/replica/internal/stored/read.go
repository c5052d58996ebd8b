package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Touch loads the document, which thereby takes its place.
func (d *Doc) Touch(ctx context.Context) error { return d.Use(ctx, func(*State) error { return nil }) }

// Role returns an author's role as known to this node.
func (d *Doc) Role(ctx context.Context, a commit.Author) (commit.Role, error) {
	return Query(ctx, d, func(s *State) commit.Role { return s.Core.Role(a) })
}

// Devices returns the members of a private document, with its recovery key and keepers.
func (d *Doc) Devices(ctx context.Context) ([]crdt.Device, error) {
	return Query(ctx, d, func(s *State) []crdt.Device { return s.Core.Devices() })
}

// Heads returns the newest commits on disk, sorted by ID, even of a damaged document.
func (d *Doc) Heads(ctx context.Context) ([]commit.ID, error) {
	t, err := d.Tip(ctx)
	if err != nil {
		return nil, err
	}
	return store.IDs(t.Heads), nil
}

// Tip returns the end of the log on disk.
func (d *Doc) Tip(ctx context.Context) (store.Tip, error) {
	if d.Private() && d.size.Load() == 0 && d.Alive() == nil {
		return d.set.Store.Tip(ctx, d.id) // a list of thousands of documents must not load and decrypt them all
	}
	t, err := Query(ctx, d, func(s *State) store.Tip { return s.Tip })
	if errors.Is(err, store.ErrDamaged) {
		return d.set.Store.Tip(ctx, d.id)
	}
	return t, err
}

// Has reports whether all the commits are applied, so that View shows them.
func (d *Doc) Has(ctx context.Context, heads ...commit.ID) (bool, error) {
	return Query(ctx, d, func(s *State) bool {
		return !slices.ContainsFunc(heads, func(id commit.ID) bool { return !s.Core.Has(id) })
	})
}

// Wait blocks until all the commits are applied.
func (d *Doc) Wait(ctx context.Context, heads ...commit.ID) error {
	if slices.Contains(heads, commit.ID{}) {
		return fmt.Errorf("wait for commits of %s: the zero ID is not a commit: %w", d.id, cmp.Or(d.Alive(), crdt.ErrMissing))
	}
	for {
		changed, err := Query(ctx, d, func(*State) <-chan struct{} { return d.nextChange() })
		if err != nil {
			return err
		}
		if has, err := d.hasOrDropped(ctx, heads); err != nil || has {
			return err
		}
		if d.editor.Inside() {
			return fmt.Errorf("wait for commits of %s: %w", d.id, ErrInUpdate)
		}
		select {
		case <-changed:
		case <-d.Gone():
			return fmt.Errorf("wait for commits of %s: %w", d.id, store.ErrUnknown)
		case <-d.set.closed:
			return fmt.Errorf("wait for commits of %s: %w", d.id, store.ErrClosed)
		case <-ctx.Done():
			return fmt.Errorf("wait for commits of %s: %w", d.id, ctx.Err())
		}
	}
}

// hasOrDropped reports whether each of the commits is applied, or was applied and then compacted away.
func (d *Doc) hasOrDropped(ctx context.Context, ids []commit.ID) (bool, error) {
	var absent []commit.ID
	compacted, err := Query(ctx, d, func(s *State) bool {
		absent = slices.DeleteFunc(slices.Clone(ids), s.Core.Has)
		return s.Core.Compacted()
	})
	if err != nil {
		return false, err
	}
	if len(absent) == 0 || !compacted {
		return len(absent) == 0, nil
	}
	dropped, err := d.set.Dropped.Has(ctx, d.id, absent)
	if err != nil || dropped {
		return dropped, err
	}
	err = d.Use(ctx, func(s *State) (err error) { // they may have been dropped before they came here
		dropped, err = s.Core.Dropped(absent...)
		return err
	})
	return dropped, err
}

// Log yields the commits on disk in order of arrival, parents before children.
func (d *Doc) Log(ctx context.Context) iter.Seq2[*commit.Commit, error] {
	return func(yield func(*commit.Commit, error) bool) {
		if err := d.readLog(ctx, yield); err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
}

func (d *Doc) readLog(ctx context.Context, yield func(*commit.Commit, error) bool) error {
	tip := func(s *State) store.Tip { return s.Tip }
	t, err := Query(ctx, d, tip)
	if err != nil {
		return err
	}

	// unchanged fails if a compaction has removed commits meanwhile, which the iteration would skip or fail to find.
	unchanged := func() error {
		now, err := Query(ctx, d, tip)
		if err == nil && (now.First != t.First || now.BaseParts != t.BaseParts) {
			err = fmt.Errorf("read log of %s: it was compacted meanwhile, read it again: %w", d.id, crdt.ErrBeforeHorizon)
		}
		return cmp.Or(err, ctx.Err())
	}

	err = d.set.Store.Read(ctx, d.id, t.First, t.End, func(b block.Block) error {
		c, id, err := commit.Decode(b)
		if err != nil {
			return err
		}
		has, err := d.Has(ctx, id) // false if a horizon has excluded it
		err = cmp.Or(err, unchanged())
		if err == nil && has && !yield(c, nil) {
			err = errStopped
		}
		return err
	})

	// Entries that a compaction has removed look like damage, so that cause is ruled out first.
	if errors.Is(err, store.ErrDamaged) {
		return cmp.Or(unchanged(), err)
	}
	return err
}

// errStopped ends the reading of the log when the consumer stops iterating.
var errStopped = errors.New("enough")

// A replica records which attachments its documents list. Storing and fetching their blocks is up to the node.

// Attachments returns the sorted roots of the attachments that the document's history lists: those of its values, and of
// earlier values until they are compacted away.
func (d *Doc) Attachments(ctx context.Context) ([]cid.Cid, error) {
	if err := d.takeTurn(ctx); err != nil {
		return nil, fmt.Errorf("list attachments of %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	roots, err := d.set.Store.Attachments(ctx, d.id)
	if err != nil {
		return nil, fmt.Errorf("list attachments of %s: %w", d.id, err)
	}
	return roots, nil
}

const (
	// landmarksMax is how many commits the first request of a pull names.
	landmarksMax = 256
)

// Lacks reports whether one of the heads is not applied.
func Lacks(core *crdt.Doc, heads []crdt.Head) bool {
	return slices.ContainsFunc(heads, func(h crdt.Head) bool { return !core.Has(h.ID) })
}
