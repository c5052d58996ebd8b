package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Has reports whether all the commits are applied, so that View shows them.
func (d *Doc) Has(ctx context.Context, heads ...commit.ID) (bool, error) {
	return ask(ctx, d, func(s *state) bool {
		return !slices.ContainsFunc(heads, func(id commit.ID) bool { return !s.core.Has(id) })
	})
}

// Wait blocks until all the commits are applied. With an ID from another node's Update or
// Heads, it gives read-your-writes across nodes. It sends no request: normal sync delivers the
// commits. Compacted commits count as absent. The zero ID, which Update returns for no edits,
// fails at once with [crdt.ErrMissing].
func (d *Doc) Wait(ctx context.Context, heads ...commit.ID) error {
	if slices.Contains(heads, commit.ID{}) {
		return fmt.Errorf("wait for commits of %s: the zero ID is not a commit: %w", d.id, cmp.Or(d.alive(), crdt.ErrMissing))
	}
	for {
		changed, err := ask(ctx, d, func(*state) chan struct{} { return d.changed })
		if err != nil {
			return err
		}
		if has, err := d.Has(ctx, heads...); err != nil || has {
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
