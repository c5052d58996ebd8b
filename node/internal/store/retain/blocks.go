package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
)

// RemoveBlocks removes those of the stored blocks that no root reaches and no running call uses, and passes each to
// removed. Their links are not followed.
func (k *Keeper) RemoveBlocks(ctx context.Context, cids []cid.Cid, removed func(cid.Cid)) error {
	held, err := k.await(ctx, ofBlocks)
	if err != nil {
		return err
	}
	defer k.store.end()
	marked, err := k.mark(ctx, held)
	if err != nil {
		return fmt.Errorf("find the pinned blocks: %w", err)
	}
	_, err = k.sweep(ctx, func(yield func(cid.Cid, error) bool) {
		for _, c := range cids {
			if !yield(c, nil) {
				return
			}
		}
	}, marked, false, removed)
	return err
}

// await begins a collection once no other runs, and returns the roots that are held.
func (k *Keeper) await(ctx context.Context, why collection) ([]cid.Cid, error) {
	for {
		held, running := k.store.begin(why)
		if running == nil {
			return held, nil
		}
		select {
		case <-running.ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
