package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Log yields the commits on disk in order of arrival, parents before children.
func (d *Doc) Log(ctx context.Context) iter.Seq2[*commit.Commit, error] {
	return func(yield func(*commit.Commit, error) bool) {
		if err := d.readLog(ctx, yield); err != nil && !errors.Is(err, errEnough) {
			yield(nil, err)
		}
	}
}

func (d *Doc) readLog(ctx context.Context, yield func(*commit.Commit, error) bool) error {
	tip := func(s *state) store.Tip { return s.tip }
	t, err := ask(ctx, d, tip)
	if err != nil {
		return err
	}
	// unchanged fails if commits may have gone since: they would be skipped, or missed on disk.
	unchanged := func() error {
		now, err := ask(ctx, d, tip)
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
		has, err := d.Has(ctx, id) // or a horizon has left it outside
		if err = cmp.Or(err, unchanged()); err == nil && has && !yield(c, nil) {
			err = errEnough
		}
		return err
	})
	if errors.Is(err, ErrDamaged) {
		return cmp.Or(unchanged(), err)
	}
	return err
}

// errEnough ends what nobody reads any more.
var errEnough = errors.New("enough")
