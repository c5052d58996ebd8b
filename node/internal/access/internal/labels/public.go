package labels

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// isPublic reports whether a public root is known to reach a block.
func (l *Labels) isPublic(c cid.Cid) bool {
	return l.settled.Load() == l.skipped.Load() && l.o.Counts.Peek(c)&refcount.Public != 0
}

func (l *Labels) isSettled() bool { return l.settled.Load() == l.skipped.Load() && l.o.Counts.Built() }

// Settle brings the reference counts up to date, after which public roots override labels. The counts may lack the
// changes from before Open, and those made while the repo had no labels. After a failure the blocks stay private, and
// the next call tries again.
func (l *Labels) Settle(ctx context.Context) {
	if !l.isSettled() {
		_ = l.sync(ctx)
	}
}

func (l *Labels) sync(ctx context.Context) error {
	skipped, wasSettled := l.skipped.Load(), l.isSettled()
	if err := l.o.Counts.Sync(ctx); err != nil {
		return err
	}
	for old := l.settled.Load(); old < skipped && !l.settled.CompareAndSwap(old, skipped); {
		old = l.settled.Load()
	}
	if !wasSettled && !l.Empty() {
		l.o.Changed(ctx, nil)
	}
	return nil
}

// Run updates the reference counts soon after each change of the roots, so that no later call has to wait
// for that. It returns when ctx ends.
func (l *Labels) Run(ctx context.Context) error {
	const pauseMin, pauseMax = 100 * time.Millisecond, time.Hour // pauseMin batches the roots of one call
	for failures := 0; ; failures++ {
		if l.sync(ctx) == nil {
			failures = 0
		}
		if !notify.Wait(ctx, l.o.Counts.Changes()) || !backoff.Sleep(ctx, backoff.Delay(pauseMin, pauseMax, failures)) {
			return nil
		}
	}
}

// Rescan is called when lost nodes of public roots may be back, since the blocks below them are public too.
func (l *Labels) Rescan(ctx context.Context) {
	l.o.Counts.Recheck()
	if !l.Empty() && l.sync(ctx) == nil {
		l.o.Changed(ctx, nil)
	}
}

// isLost reports whether b is a node that a whole root has lost.
func (l *Labels) isLost(b block.Block) bool {
	return l.o.Counts.Damaged() != 0 && l.o.Counts.IsLost(b.Cid())
}

// mayBeReached reports whether a root of one of the classes reaches a block. A lost one keeps its label: a ticket may
// bring it back under a pin, and it must be private again when the pin ends.
func (l *Labels) mayBeReached(ctx context.Context, c cid.Cid, by refcount.Class) (bool, error) {
	class, err := l.o.Counts.Classes(ctx, c)
	return (class|l.o.Counts.Damaged())&by != 0, err
}

// Protect labels all of the stored DAG below root, also the blocks that were here before. Those that a public root
// reaches are served without interruption. The labels are on disk when it returns.
func (l *Labels) Protect(ctx context.Context, root cid.Cid) error {
	fresh, err := l.below(ctx, root, l.unprotected)
	if err != nil {
		return fmt.Errorf("label private blocks: %w", err)
	}
	return l.ProtectBlocks(ctx, fresh)
}

func (l *Labels) unprotected(c cid.Cid) bool {
	origin := l.label(c).Origin
	return origin == Unlabelled || origin == Withheld || origin == Doubted
}

// ProtectBlocks is Protect for single blocks. It overwrites the slice cids.
func (l *Labels) ProtectBlocks(ctx context.Context, cids []cid.Cid) error {
	fresh := slices.DeleteFunc(cids, func(c cid.Cid) bool { return !l.unprotected(c) })
	if err := l.sync(ctx); err != nil {
		return fmt.Errorf("label private blocks: %w", err)
	}
	l.set(Label{Origin: Added}, fresh...)
	if err := l.Save(ctx); err != nil {
		return err
	}
	l.report(ctx, fresh)
	return nil
}

// RootChanged applies the change of a root, which must already have been reported to the counts. It costs nothing in a
// repo without labels.
func (l *Labels) RootChanged(ctx context.Context, root cid.Cid, was refcount.Class) {
	ctx = context.WithoutCancel(ctx) // the root has changed all the same
	wasBuilt := l.o.Counts.Built()
	if l.o.Counts.Damaged() != 0 {
		l.o.Counts.Recheck()
	}
	if l.Empty() {
		l.skipped.Add(1)
		return
	}
	if l.sync(ctx) != nil {
		l.skipped.Add(1) // no root is public, when in doubt
	} else if wasBuilt && (was|l.o.Counts.Peek(root))&refcount.Public == 0 {
		return
	} else if wasBuilt && l.isPublic(root) && was&refcount.Public == 0 {
		l.o.Changed(ctx, nil) // a root that turns public hides no block, so a new version costs no walk
		return
	}
	// After an error the provider records are corrected by the next collection.
	labelled, _ := l.below(ctx, root, func(c cid.Cid) bool { return !l.label(c).isNone() })
	l.report(ctx, labelled)
}

// report calls Changed for labelled blocks whose audience may have changed.
func (l *Labels) report(ctx context.Context, labelled []cid.Cid) {
	if len(labelled) > 0 {
		l.Settle(ctx)
		l.o.Changed(ctx, slices.DeleteFunc(labelled, l.isPublic))
	}
}

// below returns the chosen blocks of the DAG below root, as far as its nodes are stored.
func (l *Labels) below(ctx context.Context, root cid.Cid, chosen func(cid.Cid) bool) (list []cid.Cid, _ error) {
	err := dag.Walker{Blocks: l.o.Store, IsLeaf: l.o.IsLeaf}.Walk(ctx, root, func(n *dag.Node) error {
		if n.State != dag.Inline && n.State != dag.Invalid && chosen(n.Cid) {
			list = append(list, n.Cid)
		}
		return nil
	})
	return list, err
}
