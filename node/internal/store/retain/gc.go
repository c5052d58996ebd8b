package retain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// sweepBatch is how many blocks are checked and deleted at a time, while users of the store wait.
const sweepBatch = 64

// passesMax allows for one pass that finds the index damaged, one that repairs it, and an undisturbed one.
const passesMax = 3

// ErrCollecting means that a collection runs already.
var ErrCollecting = errors.New("garbage collection is already running")

// Collected is the result of a collection.
type Collected struct {
	Kept    int   // blocks
	Removed int   // blocks; in a dry run those that would be
	Freed   int64 // bytes in removed blocks; 0 if a backup keeps them on disk

	Reclaimed   int64     // bytes by which the segments have shrunk
	Pending     int64     // bytes of removed blocks, of this run or earlier, that are still in segments
	BackupSince time.Time // when the backup began that keeps them there; zero if none runs
}

// GC removes the blocks that no root reaches and no running call uses, inherited ones included. A dry run only
// counts them. It removes nothing if a kind of root is unknown, or if a root set or an inner block of a complete
// root cannot be read.
func (k *Collector) GC(ctx context.Context, dry bool) (Collected, error) {
	return k.GCEach(ctx, dry, nil)
}

// GCEach is GC, and passes each removed block to removed, unless that is nil. A block that a repair of the index
// brings back is passed again.
func (k *Collector) GCEach(ctx context.Context, dry bool, removed func(cid.Cid)) (Collected, error) {
	held, err := k.beginCollection(ctx, ofAll)
	if err != nil {
		return Collected{}, err
	}
	defer k.store.end()
	marked, err := k.mark(ctx, held)
	if err != nil {
		return Collected{}, fmt.Errorf("collect garbage: %w", err)
	}
	k.counts.Release(ctx)
	res, err := k.removeUnmarked(ctx, marked, dry, removed)
	if err != nil {
		return res, fmt.Errorf("collect garbage: %w", err)
	}
	if !dry {
		if err := k.clearInherited(ctx); err != nil {
			k.log.Warn("cannot clear the list of unpinned blocks from before the upgrade", "err", err)
		}
		k.collected(ctx)
	}
	return res, nil
}

// removeUnmarked sweeps the whole store and reclaims the space. A repair of the index may bring the removed blocks
// back, so it makes another pass after one.
func (k *Collector) removeUnmarked(ctx context.Context, marked *dag.Set, dry bool, removed func(cid.Cid)) (Collected, error) {
	var earlier Collected
	for pass := 1; ; pass++ {
		repairs := k.indexRepairs()
		res, err := k.sweep(ctx, k.store.All(ctx), marked, dry, removed)
		res.Removed = max(res.Removed, earlier.Removed) // a sum would count a returned block twice
		res.Freed = max(res.Freed, earlier.Freed)
		if err == nil {
			err = k.reclaim(ctx, dry, &res)
		}
		res.Reclaimed += earlier.Reclaimed
		damaged := errors.Is(err, disk.ErrIndex) // the next listing repairs it first
		repaired := err == nil && k.indexRepairs() != repairs
		if dry || !(damaged || repaired) {
			return res, err
		}
		if pass == passesMax {
			return res, cmp.Or(err, disk.ErrIndex)
		}
		earlier = res
	}
}

func (k *Collector) indexRepairs() int64 {
	if k.disk == nil {
		return 0
	}
	return k.disk.Repairs()
}

// reclaim gives the space of removed blocks back to the disk, and records the outcome in res. During a backup that is left
// to the next collection.
func (k *Collector) reclaim(ctx context.Context, dry bool, res *Collected) error {
	if k.disk == nil {
		return nil
	}
	since, frozen := k.disk.FrozenSince()
	if !dry && !frozen {
		compacted, err := k.disk.Compact(ctx)
		frozen = errors.Is(err, disk.ErrFrozen)
		if err != nil && !frozen {
			return err
		}
		res.Reclaimed, since = max(0, compacted.Freed), time.Now()
	}
	res.Pending = k.disk.Stats().DeadBytes
	if frozen {
		res.BackupSince = since
	}
	if frozen && !dry {
		res.Freed = 0
	}
	return nil
}

// Remove removes the blocks below root that no other root reaches and that are not inherited. One that a running
// call uses is removed after that call.
func (k *Collector) Remove(ctx context.Context, root cid.Cid) error {
	var below []cid.Cid
	listed := new(dag.Set)
	err := dag.Walker{Blocks: k.store.Store}.Walk(ctx, root, func(n *dag.Node) error {
		if n.State != dag.Inline && !n.Absent() && !listed.Has(n.Cid) {
			listed.Visit(n.Cid)
			below = append(below, n.Cid)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return k.removeNowOrLater(ctx, below)
}

// RemoveBlocks removes those of the stored blocks that no root reaches and no running call uses, and passes each to
// removed. Their links are not followed.
func (k *Collector) RemoveBlocks(ctx context.Context, cids []cid.Cid, removed func(cid.Cid)) error {
	_, err := k.remove(ctx, ofBlocks, cids, removed)
	return err
}

// Discard is Remove for some blocks, whose links are not followed. It also gives their space back, as far as that is
// worth a rewrite.
func (k *Collector) Discard(ctx context.Context, cids []cid.Cid) error {
	if err := k.removeNowOrLater(ctx, cids); err != nil {
		return err
	}
	return k.reclaim(ctx, false, new(Collected))
}

// remove is a collection of a few blocks, which asks the reference counts and walks no root. It returns those that
// were garbage, including the ones that it has spared for a running call.
func (k *Collector) remove(ctx context.Context, why collection, cids []cid.Cid, removed func(cid.Cid)) (garbage []cid.Cid, _ error) {
	held, err := k.beginCollection(ctx, why)
	if err != nil {
		return nil, err
	}
	defer k.store.end()

	cids, err = k.unreached(ctx, cids)
	if err == nil && why == ofRoot {
		cids, err = k.withoutInherited(ctx, cids)
	}
	marked := new(dag.Set)
	if err == nil {
		err = marked.AddPartial(ctx, withUnsaved{k}, held...)
	}
	if err != nil {
		return nil, fmt.Errorf("find the pinned blocks: %w", err)
	}

	listed := func(yield func(cid.Cid, error) bool) {
		for _, c := range cids {
			if !yield(c, nil) {
				return
			}
		}
	}
	_, err = k.sweep(ctx, listed, marked, false, removed)
	return cids, err
}

// unreached returns those of the blocks that no root reaches.
func (k *Collector) unreached(ctx context.Context, cids []cid.Cid) ([]cid.Cid, error) {
	if unreached, err := k.counts.Unreached(ctx, cids); err == nil {
		return unreached, k.checkKinds(ctx, k.state)
	}
	reached, err := k.mark(ctx, nil) // which names the damaged root
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(cids), reached.Has), nil
}

// withoutInherited overwrites the slice.
func (k *Collector) withoutInherited(ctx context.Context, cids []cid.Cid) ([]cid.Cid, error) {
	inherited := new(dag.Set)
	err := k.markInherited(ctx, inherited)
	return slices.DeleteFunc(cids, inherited.Has), err
}

// beginCollection begins a collection once no other runs, and returns the roots that are held. A GC does not wait for another GC.
func (k *Collector) beginCollection(ctx context.Context, why collection) ([]cid.Cid, error) {
	for {
		held, running := k.store.begin(why)
		if running == nil {
			return held, nil
		}
		if why == ofAll && running.why == ofAll {
			return nil, ErrCollecting
		}
		if !notify.Wait(ctx, running.ended) {
			return nil, fmt.Errorf("collect garbage: %w", ctx.Err())
		}
	}
}

// mark marks the blocks below all roots, and those that are here below held ones. It leaves out the records of the
// streams' own downloads.
func (k *Collector) mark(ctx context.Context, held []cid.Cid, streams ...*Stream) (*dag.Set, error) {
	if err := k.checkKinds(ctx, k.state); err != nil {
		return nil, err
	}
	roots, err := k.Roots(ctx)
	if err != nil {
		return nil, err
	}
	marked := new(dag.Set)
	for _, r := range roots {
		if slices.ContainsFunc(streams, func(s *Stream) bool { return s.records(r) }) {
			continue
		}
		if r.Partial {
			held = append(held, r.Cid) // walked last: see dag.Set.AddWhole
		} else if err := marked.AddWhole(ctx, k.store.Store, r.Cid); err != nil {
			return nil, fmt.Errorf("%s %s is not complete: %w", r.Kind, r.Cid, err)
		}
	}
	return marked, marked.AddPartial(ctx, withUnsaved{k}, held...)
}

// sweep deletes those of the listed blocks that are not marked, a few at a time. removed may be nil.
func (k *Collector) sweep(ctx context.Context, listed iter.Seq2[cid.Cid, error], marked *dag.Set, dry bool, removed func(cid.Cid)) (Collected, error) {
	var (
		res   Collected
		batch []cid.Cid
	)
	if !dry {
		defer func() { k.noteCollected(res) }()
	}

	// flush deletes the garbage of a batch. Sizes are read first, while the blocks exist.
	flush := func() error {
		sizes := make(map[cid.Cid]int, len(batch))
		for _, c := range batch {
			if !k.onlyInFile(ctx, c) { // a user's file stays
				sizes[c], _ = k.store.Size(ctx, c) // only counts
			}
		}

		// collect marks newly held roots too, but blocks the store's users meanwhile. So most of that is done here.
		if err := marked.AddPartial(ctx, withUnsaved{k}, k.store.newlyHeld()...); err != nil {
			return err
		}
		garbage, err := k.store.collect(ctx, batch, marked, withUnsaved{k}, dry)
		if err != nil {
			return err
		}

		if !dry {
			k.removed(ctx, garbage...)
		}
		for _, c := range garbage {
			res.Freed += int64(sizes[c])
			if removed != nil {
				removed(c)
			}
		}
		res.Removed += len(garbage)
		res.Kept += len(batch) - len(garbage)
		batch = batch[:0]
		return nil
	}

	for c, err := range listed {
		if err != nil {
			return res, err
		}
		if marked.Has(c) {
			res.Kept++
			continue
		}
		batch = append(batch, c)
		if len(batch) >= sweepBatch {
			if err := flush(); err != nil {
				return res, err
			}
		}
	}
	err := flush() // it changes res
	return res, err
}

// noteCollected counts and logs the blocks that one collection has removed.
func (k *Collector) noteCollected(res Collected) {
	if res.Removed > 0 {
		k.freed.Add(res.Freed)
		k.log.Info("collected unpinned blocks", "blocks", res.Removed, "bytes", res.Freed)
	}
}
