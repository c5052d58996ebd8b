package replica

import (
	"context"
	"errors"
	"iter"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Log yields the commits on disk, parents before children, in the order in which they came
// here.
func (d *Doc) Log(ctx context.Context) iter.Seq2[*commit.Commit, error] {
	return func(yield func(*commit.Commit, error) bool) {
		t, err := ask(ctx, d, func(s *state) store.Tip { return s.tip })
		if err == nil {
			err = d.replica.store.Read(ctx, d.id, t.First, t.End, func(b block.Block) error {
				c, id, err := commit.Decode(b)
				if err != nil {
					return err
				}
				has, err := d.Has(ctx, id) // or a horizon has left it outside
				if err == nil && has && !yield(c, nil) {
					err = errEnough
				}
				return err
			})
		}
		if err != nil && !errors.Is(err, errEnough) {
			yield(nil, err)
		}
	}
}

// errEnough ends what nobody reads any more.
var errEnough = errors.New("enough")
