package retain

import (
	"context"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

const (
	// cacheShare limits unpinned blocks to 1/cacheShare of the disk if no storage limit is set. A laptop's owner
	// needs the disk for other things.
	cacheShare = 10
	// trimInterval is how often the cache is checked against its share. Measuring it walks all pins, so that is done
	// only once the store has grown by 1/trimStep of the share.
	trimInterval = time.Minute
	trimStep     = 8
)

// Trim makes the cache smaller if it takes more than its share, or more than a limit that was lowered.
// Start does so every minute.
func (k *Collector) Trim(ctx context.Context) error { return (&evictor{Collector: k}).trim(ctx) }

// trim keeps unpinned blocks within the storage limit, or without one within their share of the disk.
func (k *evictor) trim(ctx context.Context) error {
	// A full node is not ready and may get no more writes, so look for room on its behalf.
	if need := k.store.refused.Load(); need > 0 {
		if err := k.makeRoom(ctx, need, toCache); err != nil {
			return err
		}
		if k.disk.Shortage(need) == 0 {
			k.store.refused.CompareAndSwap(need, 0)
		}
	}

	st := k.disk.Stats()
	if st.SizeMax > 0 {
		return k.makeRoom(ctx, 0, toCache)
	}

	// Measuring the cache walks all pins, so it waits until the store exceeds the share and has grown by a step.
	// Eviction then frees a step more than the excess.
	share := st.TotalBytes / cacheShare
	if st.Bytes <= max(share, k.lastMeasured+share/trimStep) {
		return nil
	}
	_, err := k.evict(ctx, forShare, func(marked *dag.Set) (int64, error) {
		size, err := k.disk.SizeOf(ctx, func(c cid.Cid) bool { return !marked.Has(c) })
		if size <= share {
			return 0, err
		}
		return size - share + share/trimStep, err
	})

	k.lastMeasured = k.disk.Stats().Bytes
	if k.lastMeasured < st.Bytes {
		k.log.Info("unpinned blocks exceeded a tenth of the disk: evicted the least recently used", "bytes_freed", st.Bytes-k.lastMeasured)
	}
	return err
}

// evict removes blocks that no root reaches and no running call uses, the least recently used first. want gets
// the blocks that must stay, and returns how many bytes to free; evict returns how many it has freed. Inherited
// blocks are evicted only under a storage limit.
func (k *Collector) evict(ctx context.Context, why collection, want func(*dag.Set) (int64, error)) (int64, error) {
	if k.disk.Frozen() != nil {
		return 0, disk.ErrFrozen // deleting would empty the cache and free nothing
	}

	held, running := k.store.begin(why)
	if running != nil { // it makes room as well
		select {
		case <-running.ended:
			return 1, nil // or more
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	defer k.store.end()

	marked, err := k.markForEviction(ctx, why, held)
	if err == nil && k.disk.Stats().SizeMax == 0 {
		err = k.markInherited(ctx, marked)
	}
	if err != nil {
		return 0, err
	}
	bytes, err := want(marked)
	if err != nil || bytes <= 0 {
		return 0, err
	}

	k.counts.Release(ctx)
	old := k.disk.Oldest(ctx, bytes, func(c cid.Cid) bool { return !marked.Has(c) && !k.store.uses(c) })
	res, err := k.sweep(ctx, old, marked, false, nil)
	if err != nil {
		return res.Freed, err
	}

	// Deleted blocks take up their space until their segments are compacted.
	compacted, err := k.disk.CompactFor(ctx, bytes)
	k.collected(ctx)
	return max(res.Freed, compacted.Freed), err // compaction also frees blocks that were deleted earlier
}

// markForEviction is mark, with the blocks that streams still need.
func (k *Collector) markForEviction(ctx context.Context, why collection, held []cid.Cid) (*dag.Set, error) {
	streams := k.store.openStreams()
	var yielding []*Stream
	if why == forRoom {
		yielding = streams
	}
	marked, err := k.mark(ctx, held, yielding...)
	if err != nil {
		return nil, err
	}

	for _, r := range streams {
		if err := k.markAhead(ctx, marked, r); err != nil {
			return nil, err
		}
	}
	return marked, nil
}

// withUnsaved is the store plus the blocks that have arrived from peers and are not stored yet. While a pin is
// being fetched, its stored blocks may be reachable only through those.
type withUnsaved struct{ k *Collector }

func (a withUnsaved) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := a.k.unsaved(c); ok {
		return b, nil
	}
	return a.k.store.Store.Get(ctx, c)
}
