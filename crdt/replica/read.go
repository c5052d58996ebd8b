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

// View is the whole document as plain values: see crdt.Doc.View.
func (d *Doc) View(ctx context.Context) (map[string]any, error) {
	return ask(ctx, d, func(s *state) map[string]any { return s.core.View() })
}

// Get is what View has under a path of keys. ok reports whether there is anything.
func (d *Doc) Get(ctx context.Context, path ...string) (v any, ok bool, err error) {
	err = d.use(ctx, func(s *state) error { v, ok = s.core.Get(path...); return nil })
	return v, ok, err
}

// Field finds a register: see crdt.Doc.Field.
func (d *Doc) Field(ctx context.Context, path ...string) (f crdt.Field, ok bool, err error) {
	err = d.use(ctx, func(s *state) error { f, ok = s.core.Field(slices.Clone(path)...); return nil })
	return f, ok, err
}

// Fields are the registers in a map: see crdt.Doc.Fields. They are all of one moment.
func (d *Doc) Fields(ctx context.Context, path ...string) ([]crdt.Field, error) {
	return ask(ctx, d, func(s *state) []crdt.Field { return s.core.Fields(path...) })
}

// Role is what an author may do, as far as is known here.
func (d *Doc) Role(ctx context.Context, a commit.Author) (commit.Role, error) {
	return ask(ctx, d, func(s *state) commit.Role { return s.core.Role(a) })
}

// Members are those who have a role, by author.
func (d *Doc) Members(ctx context.Context) ([]Member, error) {
	return ask(ctx, d, func(s *state) (list []Member) {
		for a, role := range s.core.Members() {
			list = append(list, Member{a, role})
		}
		slices.SortFunc(list, func(a, b Member) int { return bytes.Compare(a.Author[:], b.Author[:]) })
		return list
	})
}

// Heads are the newest commits on disk, by ID. They are known of a damaged document too.
func (d *Doc) Heads(ctx context.Context) ([]commit.ID, error) {
	t, err := d.tip(ctx)
	if err != nil {
		return nil, err
	}
	return idsOf(t.Heads), nil
}

// Len is how many commits of the document are on disk. It is known of a damaged document too.
func (d *Doc) Len(ctx context.Context) (int, error) {
	t, err := d.tip(ctx)
	return int(t.Len()), err
}

// tip is that of the log on disk.
func (d *Doc) tip(ctx context.Context) (store.Tip, error) {
	t, err := ask(ctx, d, func(s *state) store.Tip { return s.tip })
	if errors.Is(err, ErrDamaged) {
		return d.replica.store.Tip(ctx, d.id)
	}
	return t, err
}

func idsOf(heads []crdt.Head) []commit.ID {
	ids := make([]commit.ID, len(heads))
	for i, h := range heads {
		ids[i] = h.ID
	}
	return ids
}
