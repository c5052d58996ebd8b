package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
)

// Evictable returns the bytes of the blocks that eviction may remove. It follows all roots, and holds
// up no writer or collection, so the sum is an estimate. It needs a Disk.
func (k *Keeper) Evictable(ctx context.Context) (int64, error) {
	marked, err := k.mark(ctx, nil)
	if err == nil && k.disk.Stats().SizeMax == 0 {
		err = readInherited(ctx, k.state, marked)
	}
	if err != nil {
		return 0, fmt.Errorf("measure unpinned blocks: %w", err)
	}
	return k.disk.SizeOf(ctx, func(c cid.Cid) bool { return !marked.Has(c) })
}
