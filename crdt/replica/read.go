package replica

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// These reads show the edits of an Update as soon as they are made, which may be before it returns. An Update function
// can read too: it sees the document without its own edits.

// View returns the document as plain values: see [crdt.Doc.View].
func (d *Doc) View(ctx context.Context) (map[string]any, error) {
	return stored.Query(ctx, &d.stored, func(s *stored.State) map[string]any { return s.Core.View() })
}

// Get returns the part of View at path. ok reports whether it exists.
func (d *Doc) Get(ctx context.Context, path ...string) (v any, ok bool, err error) {
	err = d.stored.Use(ctx, func(s *stored.State) error { v, ok = s.Core.Get(path...); return nil })
	return v, ok, err
}

// Field returns a register: see [crdt.Doc.Field].
func (d *Doc) Field(ctx context.Context, path ...string) (f crdt.Field, ok bool, err error) {
	err = d.stored.Use(ctx, func(s *stored.State) error { f, ok = s.Core.Field(slices.Clone(path)...); return nil })
	return f, ok, err
}

// Fields returns a consistent snapshot of a map's registers: see [crdt.Doc.Fields].
func (d *Doc) Fields(ctx context.Context, path ...string) ([]crdt.Field, error) {
	return stored.Query(ctx, &d.stored, func(s *stored.State) []crdt.Field { return s.Core.Fields(path...) })
}

// Role returns an author's role as known to this node.
func (d *Doc) Role(ctx context.Context, a commit.Author) (commit.Role, error) {
	return d.stored.Role(ctx, a)
}

// Members returns the members, sorted by author.
func (d *Doc) Members(ctx context.Context) ([]Member, error) {
	return stored.Query(ctx, &d.stored, func(s *stored.State) (list []Member) {
		for a, role := range s.Core.Members() {
			list = append(list, Member{a, role})
		}
		slices.SortFunc(list, func(a, b Member) int { return bytes.Compare(a.Author[:], b.Author[:]) })
		return list
	})
}

// Locked returns the number of commits that reads omit, because they or their ancestors wait for a key. It is 0 for a
// document of version 1. On a keeper, every edit is locked.
func (d *Doc) Locked(ctx context.Context) (int, error) {
	return stored.Query(ctx, &d.stored, func(s *stored.State) int { return s.Core.Locked() })
}

// Heads returns the newest commits on disk, sorted by ID, even of a damaged document. View may
// already show a commit that is still being written; Watch reports it once Heads does.
func (d *Doc) Heads(ctx context.Context) ([]commit.ID, error) {
	return d.stored.Heads(ctx)
}

// Len returns the number of commits on disk, even of a damaged document.
func (d *Doc) Len(ctx context.Context) (int, error) {
	t, err := d.stored.Tip(ctx)
	return int(t.Len()), err
}

// Has reports whether all the commits are applied, so that View shows them.
func (d *Doc) Has(ctx context.Context, heads ...commit.ID) (bool, error) {
	return d.stored.Has(ctx, heads...)
}

// Wait blocks until all the commits are applied. With an ID from another node's Update or
// Heads, it gives read-your-writes across nodes. It sends no request: normal sync delivers the
// commits. The zero ID, which Update returns for no edits, fails at once with [crdt.ErrMissing].
//
// The latest 32,768 commits that a compaction has dropped count as applied, like the versions that are stored
// in the document. An older one looks like a commit that has yet to arrive.
func (d *Doc) Wait(ctx context.Context, heads ...commit.ID) error {
	return d.stored.Wait(ctx, heads...)
}

// Log yields the commits on disk in order of arrival, parents before children.
func (d *Doc) Log(ctx context.Context) iter.Seq2[*commit.Commit, error] {
	return d.stored.Log(ctx)
}
