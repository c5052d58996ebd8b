package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// horizonMin is how many commits must follow a horizon before the next one is named. Each horizon costs two commits,
// and every replica must compute its base.
const horizonMin = 16

// Compaction describes how much of a document's history this node has dropped.
type Compaction struct {
	// Horizon is where the local history starts; the zero ID if it is complete.
	Horizon commit.ID
	// Forgotten is the number of commits dropped, including the horizon.
	Forgotten int
	// Pending is the horizon that is named but not yet in effect, or the zero ID.
	Pending commit.ID
	// Awaited are the writers that must commit before Pending takes effect, sorted.
	Awaited []commit.Author
	// Due is when a private document's history before the horizon in effect may be dropped, or zero.
	Due time.Time
	// Reason explains why nothing was dropped, and names a remedy; otherwise it is "".
	Reason string
}

// Compact drops the history before the horizon from memory and disk. Called by a founder (a
// manager since the first commit), it names a horizon if none is pending and 16 commits follow
// the last. Called by a writer, it agrees to the pending horizon with an empty commit. Each
// replica keeps its history until it calls Compact itself.
//
// If nothing is dropped, Compaction.Reason says why when a later call can succeed. The error is
// [crdt.ErrRole] if a horizon is due that this manager cannot name, or if no founder is left.
//
// In a private document any manager names a horizon, and the writers' replicas vote for it when they
// sync. A later call drops the history, Options.HorizonWait after this node saw the last vote. A
// keeper needs a connected member that has compacted.
//
// The document is locked for the duration of a full replay. The log is cut in one transaction
// and the old entries are deleted in batches. Deletion continues after ctx ends, and resumes at
// the next Open after Close or a crash.
func (d *Doc) Compact(ctx context.Context) (Compaction, error) { return d.compactAndSweep(ctx, false) }

// CompactNow is Compact without the wait of a private document. A commit from an old backup, or a recovery with a cut
// before the horizon, can then be merged only if another replica still has the history.
func (d *Doc) CompactNow(ctx context.Context) (Compaction, error) {
	return d.compactAndSweep(ctx, true)
}

// compactAndSweep cuts the history at the horizon, and waits until the dropped entries are deleted from disk. The
// deletion runs in the background, so it outlasts ctx. now skips the wait of a private document: see CompactNow.
func (d *Doc) compactAndSweep(ctx context.Context, now bool) (c Compaction, err error) {
	if err := d.alive(); err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	c, err = d.version.compact(ctx, now)
	if err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	swept := make(chan error, 1)
	if !d.spawn(func() { swept <- d.sweep() }) {
		return c, fmt.Errorf("compact %s: %w", d.id, ErrClosed)
	}
	select {
	case err = <-swept:
	case <-ctx.Done():
		err = fmt.Errorf("%w: %w", errSweeping, ctx.Err())
	}
	if err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	return c, nil
}

// errSweeping means that a compaction or Forget has taken effect, but has not finished deleting the old data.
var errSweeping = errors.New("the change took effect, and the old data is still being deleted")

// cut makes the log on disk begin after a base, as the document in memory already does. The caller
// holds the turn.
func (d *Doc) cut(ctx context.Context, s *state, base *crdt.Base) error {
	t, err := d.replica.store.Cut(ctx, d.id, s.tip, base, func(id commit.ID) bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return s.core.Has(id)
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s.tip, s.saved = t, snapshotInfo{}
	d.noteState(s)
	return nil
}

// spawn runs f in a goroutine that Close and Forget wait for. Once either was called it does nothing, and reports
// false.
func (d *Doc) spawn(f func()) bool {
	d.replica.mu.Lock()
	if d.forgotten() {
		d.replica.mu.Unlock()
		return false
	}
	d.running.Add(1)
	d.replica.mu.Unlock()
	if !d.replica.spawn(func() { defer d.running.Done(); f() }) {
		d.running.Done()
		return false
	}
	return true
}

// sweepSoon starts sweep in the background.
func (d *Doc) sweepSoon() {
	d.spawn(func() {
		if err := d.sweep(); err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, ErrUnknown) {
			d.replica.log.Warn("delete compacted history", "doc", d.id, "err", err)
		}
	})
}

// sweep removes the entries before a cut from disk. It stops early if the replica is closed or the
// document forgotten.
func (d *Doc) sweep() error {
	ctx := context.Background() // each batch is short, and d.alive stops the sweep between them
	for {
		n, cut, err := d.replica.store.PendingCut(ctx, d.id)
		if err != nil || !cut {
			return err
		}
		t, err := d.replica.store.Tip(ctx, d.id)
		if err != nil {
			return err
		}
		if err := d.replica.store.Sweep(ctx, d.id, n, t, d.alive); err != nil {
			return err
		}
		if r, ok := d.replica.o.Store.(store.Reclaimer); ok {
			if err := store.Reclaim(ctx, r, d.id); err != nil {
				return err
			}
		}
		if done, err := d.finishCut(ctx, t.First); done || err != nil {
			return err
		}
	}
}

// finishCut records that the log is swept up to entry first, unless it was cut again.
func (d *Doc) finishCut(ctx context.Context, first uint64) (done bool, err error) {
	d.turn.Lock()
	defer d.turn.Unlock()
	if d.forgotten() {
		return false, ErrUnknown
	}
	return d.replica.store.FinishCut(ctx, d.id, first)
}

// resumeCuts restarts the sweeps that the last run left unfinished.
func (r *Replica) resumeCuts(ctx context.Context) error {
	ids, err := r.store.Unswept(ctx)
	for _, id := range ids {
		d := r.docs[id]
		if d == nil {
			continue // it is being forgotten
		}
		d.sweepSoon()
	}
	return err
}

// retire erases the content of deleted items, and names a horizon.
func (c *change) retire() error {
	core := c.state.core
	if core.Role(commit.AuthorOf(c.key)) >= commit.Manage {
		err := core.EraseDeleted()
		if errors.Is(err, crdt.ErrEpoch) {
			err = errors.Join(c.prepareEdit(), core.EraseDeleted())
		}
		if err == nil {
			_, err = c.sealAll()
		}
		if err != nil {
			return err
		}
	}
	blocks, _, err := core.Retire(c.key, c.now)
	c.add(blocks...)
	if err != nil {
		return err
	}
	return c.leaveTrails()
}

// leaveTrails keeps cursors valid beyond the pending horizon and the one in effect. The manager that names a horizon
// does that, unless it runs release 0.3.0, so the other writers check before they agree and before they compact.
func (c *change) leaveTrails() error {
	current, _ := c.state.core.Horizon()
	if err := c.leaveTrail(current); err != nil {
		return err
	}
	pending, _, _ := c.state.core.Pending()
	return c.leaveTrail(pending)
}

func (c *change) leaveTrail(horizon commit.ID) error {
	core := c.state.core
	if core.Locked() > 0 || core.Role(commit.AuthorOf(c.key)) < commit.Write {
		return nil
	}
	needed, err := core.NeedsTrail(horizon)
	if err != nil || !needed {
		return err
	}
	if err := c.prepareEdit(); err != nil {
		return err
	}
	if err := core.LeaveTrail(horizon); err != nil {
		return err
	}
	_, err = c.sealAll()
	return err
}
