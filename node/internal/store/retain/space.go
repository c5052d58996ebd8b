package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// sizeMax is more bytes than any disk has, and far from an overflow.
const sizeMax = 1 << 60

// CheckRoom returns disk.ErrFull or disk.ErrLimit if size bytes cannot be stored even after eviction. samples are
// blocks spread evenly over those bytes: the share of them that is stored or repeated is taken to need no space.
func (k *Collector) CheckRoom(ctx context.Context, size int64, samples []cid.Cid) error {
	if k.disk == nil {
		return nil
	}

	size = min(size, sizeMax)
	if len(samples) > 0 {
		seen, fresh := new(dag.Set), 0
		for _, c := range samples {
			if err := block.Check(c); err != nil {
				return err
			}
			if _, err := k.disk.Size(ctx, c); seen.Visit(c) && err != nil {
				fresh++
			}
		}
		size = size / int64(len(samples)) * int64(fresh)
	}

	// Evictable is costly, so it is asked only if the free space is not enough.
	if size <= 0 || k.disk.Shortage(size) == 0 {
		return nil
	}
	spare, _ := k.Evictable(ctx) // eviction fails in the same cases
	st := k.disk.Stats()
	spare += st.DeadBytes
	if spare >= size || k.disk.Shortage(size-spare) == 0 {
		return nil
	}

	// Blame the storage limit if it leaves less room than the disk.
	if left := st.SizeMax - st.TakenBytes; st.SizeMax > 0 && left < st.FreeBytes {
		return fmt.Errorf("%w: %d bytes and a reserve are needed, and %d are left", disk.ErrLimit, size, max(0, left)+spare)
	}
	return fmt.Errorf("%w: %d bytes and a reserve are needed, and %d are free", disk.ErrFull, size, st.FreeBytes+spare)
}

// Room returns the bytes that are free or that eviction could free, with the store's reserve. It needs a Disk.
func (k *Collector) Room(ctx context.Context) int64 {
	spare, _ := k.Evictable(ctx) // eviction fails in the same cases
	st := k.disk.Stats()
	free := st.FreeBytes
	if left := st.SizeMax - st.TakenBytes; st.SizeMax > 0 && (free < 0 || left < free) {
		free = left
	}
	return max(0, free+spare+st.DeadBytes)
}

// Evictable returns the bytes of the blocks that eviction may remove. It follows all roots, and holds
// up no writer or collection, so the sum is an estimate. It needs a Disk.
func (k *Collector) Evictable(ctx context.Context) (int64, error) {
	marked, err := k.mark(ctx, nil, k.store.openStreams()...)
	if err == nil && k.disk.Stats().SizeMax == 0 {
		err = readInherited(ctx, k.state, marked)
	}
	if err != nil {
		return 0, fmt.Errorf("measure unpinned blocks: %w", err)
	}
	return k.disk.SizeOf(ctx, func(c cid.Cid) bool { return !marked.Has(c) })
}

// StoredBelow returns the bytes of the blocks below root that are in the store.
func (k *Collector) StoredBelow(ctx context.Context, root cid.Cid) (bytes int64, err error) {
	bytes, _, err = k.Survey(ctx, root)
	return bytes, err
}

// CheckStored judges the result of a flush, which reports the failed writes of all fetches. It returns that error only if
// the store lacks a block below root.
func (k *Collector) CheckStored(ctx context.Context, root cid.Cid, flushErr error) error {
	if flushErr == nil {
		return nil
	}
	if _, whole, _ := k.Survey(ctx, root); !whole {
		return flushErr
	}
	return nil
}

// CheckBlockStored is CheckStored for one block, whose links are not followed.
func (k *Collector) CheckBlockStored(ctx context.Context, c cid.Cid, flushErr error) error {
	if _, err := k.store.Size(ctx, c); err != nil {
		return flushErr
	}
	return nil
}

// Survey is StoredBelow, and also reports whether the whole DAG is stored and can be followed.
func (k *Collector) Survey(ctx context.Context, root cid.Cid) (bytes int64, whole bool, _ error) {
	whole = true
	err := dag.Walker{Blocks: k.store.Store, Size: k.store.Size}.Walk(ctx, root, func(n *dag.Node) error {
		bytes, whole = bytes+int64(n.Size), whole && n.Err == nil
		return nil
	})
	return bytes, whole && err == nil, err
}
