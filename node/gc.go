package node

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// sweepBatch is how many blocks are judged and deleted while users of the
// store wait.
const sweepBatch = 64

// ErrCollecting means that a collection runs already.
var ErrCollecting = errors.New("garbage collection is already running")

// GCOptions says how to collect.
type GCOptions struct {
	// DryRun counts garbage and deletes nothing.
	DryRun bool
}

// GCResult counts what a collection found.
type GCResult struct {
	Kept    int   `json:"kept"`    // blocks
	Removed int   `json:"removed"` // blocks; with DryRun those that would be
	Freed   int64 `json:"freed"`   // bytes in removed blocks
}

// GC removes the blocks that no pin reaches and no running call uses. Reads and
// adds go on meanwhile. It removes nothing at all when it cannot prove the set
// of pins complete (ErrPinsDamaged) or cannot read an inner block of a pinned
// DAG, because then it does not know what is garbage.
func (n *Node) GC(ctx context.Context, o GCOptions) (_ GCResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return GCResult{}, fmt.Errorf("collect garbage: %w", err)
	}
	defer call.End(&err)
	held, err := n.beginGC(ctx)
	if err != nil {
		return GCResult{}, err
	}
	defer n.store.end()
	marked, err := n.mark(ctx, held)
	if err != nil {
		return GCResult{}, fmt.Errorf("collect garbage: %w", err)
	}
	res, err := n.sweep(ctx, n.store.All(ctx), marked, o.DryRun)
	if err != nil {
		return res, fmt.Errorf("collect garbage: %w", err)
	}
	if n.disk != nil && !o.DryRun {
		// The next one compacts if a backup runs.
		if _, err := n.disk.Compact(ctx); err != nil && !errors.Is(err, disk.ErrFrozen) {
			return res, fmt.Errorf("collect garbage: compact: %w", err)
		}
	}
	if !o.DryRun {
		n.keepPromises(ctx)
	}
	return res, nil
}

// beginGC waits for room to be made on a full disk, but not for another GC.
func (n *Node) beginGC(ctx context.Context) (held []cid.Cid, err error) {
	for {
		held, running := n.store.begin(ofAll)
		switch {
		case running == nil:
			return held, nil
		case running.why == ofAll:
			return nil, ErrCollecting
		}
		select {
		case <-running.ended:
		case <-ctx.Done():
			return nil, fmt.Errorf("collect garbage: %w", ctx.Err())
		}
	}
}

// mark marks what pins reach, and what is here of the DAGs below held roots.
func (n *Node) mark(ctx context.Context, held []cid.Cid) (marks, error) {
	marked := make(marks)
	list, err := n.pins.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range list {
		if err := marked.whole(ctx, n.store.Store, p.Cid); err != nil {
			return nil, fmt.Errorf("pin %s is not complete: %w", p.Cid, err)
		}
	}
	shares, err := n.shares.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range shares {
		if err := marked.whole(ctx, n.store.Store, s.Cid); err != nil {
			return nil, fmt.Errorf("share %s is not complete: %w", s.Cid, err)
		}
	}
	return marked, marked.held(ctx, arrived{n}, held)
}

// sweep deletes those of the listed blocks that are not marked, a few at a time.
func (n *Node) sweep(ctx context.Context, listed iter.Seq2[cid.Cid, error], marked marks, dry bool) (GCResult, error) {
	var (
		res   GCResult
		batch []cid.Cid
	)
	if !dry {
		defer func() { n.noteCollected(res) }()
	}
	flush := func() error {
		sizes := make(map[cid.Cid]int, len(batch))
		for _, c := range batch {
			sizes[c], _ = n.store.Size(ctx, c) // only counts
		}
		if err := marked.held(ctx, arrived{n}, n.store.opened()); err != nil {
			return err
		}
		garbage, err := n.store.collect(ctx, batch, marked, arrived{n}, dry)
		if err != nil {
			return err
		}
		for _, c := range garbage {
			res.Freed += int64(sizes[c])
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
		if marked.has(c) {
			res.Kept++
			continue
		}
		if batch = append(batch, c); len(batch) >= sweepBatch {
			if err := flush(); err != nil {
				return res, err
			}
		}
	}
	return res, flush()
}
