package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// These reads show the edits of an Update as soon as they are made, which may be before it returns. An Update function
// can read too: it sees the document without its own edits.

// View returns the document as plain values: see [crdt.Doc.View].
func (d *Doc) View(ctx context.Context) (map[string]any, error) {
	return query(ctx, d, func(s *state) map[string]any { return s.core.View() })
}

// Get returns the part of View at path. ok reports whether it exists.
func (d *Doc) Get(ctx context.Context, path ...string) (v any, ok bool, err error) {
	err = d.use(ctx, func(s *state) error { v, ok = s.core.Get(path...); return nil })
	return v, ok, err
}

// Field returns a register: see [crdt.Doc.Field].
func (d *Doc) Field(ctx context.Context, path ...string) (f crdt.Field, ok bool, err error) {
	err = d.use(ctx, func(s *state) error { f, ok = s.core.Field(slices.Clone(path)...); return nil })
	return f, ok, err
}

// Fields returns a consistent snapshot of a map's registers: see [crdt.Doc.Fields].
func (d *Doc) Fields(ctx context.Context, path ...string) ([]crdt.Field, error) {
	return query(ctx, d, func(s *state) []crdt.Field { return s.core.Fields(path...) })
}

// Role returns an author's role as known to this node.
func (d *Doc) Role(ctx context.Context, a commit.Author) (commit.Role, error) {
	return query(ctx, d, func(s *state) commit.Role { return s.core.Role(a) })
}

// Members returns the members, sorted by author.
func (d *Doc) Members(ctx context.Context) ([]Member, error) {
	return query(ctx, d, func(s *state) (list []Member) {
		for a, role := range s.core.Members() {
			list = append(list, Member{a, role})
		}
		slices.SortFunc(list, func(a, b Member) int { return bytes.Compare(a.Author[:], b.Author[:]) })
		return list
	})
}

// Locked returns the number of commits that reads omit, because they or their ancestors wait for a key. It is 0 for a
// document of version 1. On a keeper, every edit is locked.
func (d *Doc) Locked(ctx context.Context) (int, error) {
	return query(ctx, d, func(s *state) int { return s.core.Locked() })
}

// Heads returns the newest commits on disk, sorted by ID, even of a damaged document. View may
// already show a commit that is still being written; Watch reports it once Heads does.
func (d *Doc) Heads(ctx context.Context) ([]commit.ID, error) {
	t, err := d.tip(ctx)
	if err != nil {
		return nil, err
	}
	return store.IDs(t.Heads), nil
}

// Len returns the number of commits on disk, even of a damaged document.
func (d *Doc) Len(ctx context.Context) (int, error) {
	t, err := d.tip(ctx)
	return int(t.Len()), err
}

// tip returns the end of the log on disk.
func (d *Doc) tip(ctx context.Context) (store.Tip, error) {
	if d.Private() && d.size.Load() == 0 && d.alive() == nil {
		return d.replica.store.Tip(ctx, d.id) // a list of thousands of documents must not load and decrypt them all
	}
	t, err := query(ctx, d, func(s *state) store.Tip { return s.tip })
	if errors.Is(err, ErrDamaged) {
		return d.replica.store.Tip(ctx, d.id)
	}
	return t, err
}

// Has reports whether all the commits are applied, so that View shows them.
func (d *Doc) Has(ctx context.Context, heads ...commit.ID) (bool, error) {
	return query(ctx, d, func(s *state) bool {
		return !slices.ContainsFunc(heads, func(id commit.ID) bool { return !s.core.Has(id) })
	})
}

// Wait blocks until all the commits are applied. With an ID from another node's Update or
// Heads, it gives read-your-writes across nodes. It sends no request: normal sync delivers the
// commits. The zero ID, which Update returns for no edits, fails at once with [crdt.ErrMissing].
//
// The latest 32,768 commits that a compaction has dropped count as applied, like the versions that are stored
// in the document. An older one looks like a commit that has yet to arrive.
func (d *Doc) Wait(ctx context.Context, heads ...commit.ID) error {
	if slices.Contains(heads, commit.ID{}) {
		return fmt.Errorf("wait for commits of %s: the zero ID is not a commit: %w", d.id, cmp.Or(d.alive(), crdt.ErrMissing))
	}
	for {
		changed, err := query(ctx, d, func(*state) chan struct{} { return d.changed })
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
		case <-d.gone:
			return fmt.Errorf("wait for commits of %s: %w", d.id, ErrUnknown)
		case <-d.replica.closed:
			return fmt.Errorf("wait for commits of %s: %w", d.id, ErrClosed)
		case <-ctx.Done():
			return fmt.Errorf("wait for commits of %s: %w", d.id, ctx.Err())
		}
	}
}

// hasOrDropped reports whether each of the commits is applied, or was applied and then compacted away.
func (d *Doc) hasOrDropped(ctx context.Context, ids []commit.ID) (bool, error) {
	var absent []commit.ID
	compacted, err := query(ctx, d, func(s *state) bool {
		absent = slices.DeleteFunc(slices.Clone(ids), s.core.Has)
		return s.core.Compacted()
	})
	if err != nil {
		return false, err
	}
	if len(absent) == 0 || !compacted {
		return len(absent) == 0, nil
	}
	dropped, err := d.replica.dropped.Has(ctx, d.id, absent)
	if err != nil || dropped {
		return dropped, err
	}
	err = d.use(ctx, func(s *state) (err error) { // they may have been dropped before they came here
		dropped, err = s.core.Dropped(absent...)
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
	tip := func(s *state) store.Tip { return s.tip }
	t, err := query(ctx, d, tip)
	if err != nil {
		return err
	}

	// unchanged fails if a compaction has removed commits meanwhile, which the iteration would skip or fail to find.
	unchanged := func() error {
		now, err := query(ctx, d, tip)
		if err == nil && (now.First != t.First || now.BaseParts != t.BaseParts) {
			err = fmt.Errorf("read log of %s: it was compacted meanwhile, read it again: %w", d.id, crdt.ErrBeforeHorizon)
		}
		return cmp.Or(err, ctx.Err())
	}

	err = d.replica.store.Read(ctx, d.id, t.First, t.End, func(b block.Block) error {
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
	if errors.Is(err, ErrDamaged) {
		return cmp.Or(unchanged(), err)
	}
	return err
}

// errStopped ends the reading of the log when the consumer stops iterating.
var errStopped = errors.New("enough")
