package replica

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// What is read here shows the edits of an Update as soon as they are made, which may be before it returns.
// The function of an Update can read too: it sees the document without its own edits.

// View returns the document as plain values: see [crdt.Doc.View].
func (d *Doc) View(ctx context.Context) (map[string]any, error) {
	return ask(ctx, d, func(s *state) map[string]any { return s.core.View() })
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
	return ask(ctx, d, func(s *state) []crdt.Field { return s.core.Fields(path...) })
}

// Role returns an author's role as known to this node.
func (d *Doc) Role(ctx context.Context, a commit.Author) (commit.Role, error) {
	return ask(ctx, d, func(s *state) commit.Role { return s.core.Role(a) })
}

// Members returns the members, sorted by author.
func (d *Doc) Members(ctx context.Context) ([]Member, error) {
	return ask(ctx, d, func(s *state) (list []Member) {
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
	return ask(ctx, d, func(s *state) int { return s.core.Locked() })
}

// Heads returns the newest commits on disk, sorted by ID, even of a damaged document.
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

// tip is that of the log on disk.
func (d *Doc) tip(ctx context.Context) (store.Tip, error) {
	if d.private && d.size.Load() == 0 && d.alive() == nil {
		return d.replica.store.Tip(ctx, d.id) // a list of thousands of documents must not load and decrypt them all
	}
	t, err := ask(ctx, d, func(s *state) store.Tip { return s.tip })
	if errors.Is(err, ErrDamaged) {
		return d.replica.store.Tip(ctx, d.id)
	}
	return t, err
}
