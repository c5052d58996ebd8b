package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Has tells whether all of these commits are here, so that View shows them.
func (d *Doc) Has(ctx context.Context, heads ...commit.ID) (bool, error) {
	return ask(ctx, d, func(s *state) bool {
		return !slices.ContainsFunc(heads, func(id commit.ID) bool { return !s.core.Has(id) })
	})
}

// Wait waits until all of these commits are here. So who is told of an edit by its author, with the
// commit that Update has returned or the author's Heads, can read it here. It asks nobody for them:
// what is announced, or compared, brings them. A commit that Compact has forgotten is not here.
// The zero ID, which Update returns for no edits, gives crdt.ErrMissing at once.
func (d *Doc) Wait(ctx context.Context, heads ...commit.ID) error {
	if slices.Contains(heads, commit.ID{}) {
		return fmt.Errorf("wait for commits of %s: the zero ID names none: %w", d.id, cmp.Or(d.alive(), crdt.ErrMissing))
	}
	for {
		changed, err := ask(ctx, d, func(*state) chan struct{} { return d.changed })
		if err != nil {
			return err
		}
		if has, err := d.Has(ctx, heads...); err != nil || has {
			return err
		}
		if d.visited() != nil {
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
