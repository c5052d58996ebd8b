package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// cut makes the log on disk begin after a base, as the document in memory already does. The caller
// holds the turn.
func (d *Doc) cut(ctx context.Context, s *State, base *crdt.Base) error {
	t, err := d.set.Store.Cut(ctx, d.id, s.Tip, base, func(id commit.ID) bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return s.Core.Has(id)
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s.Tip, s.saved = t, snapshotInfo{}
	d.noteState(s)
	return nil
}

// SweepSoon starts sweep in the background.
func (d *Doc) SweepSoon() {
	d.Spawn(func() {
		if err := d.Sweep(); err != nil && !errors.Is(err, store.ErrClosed) && !errors.Is(err, store.ErrUnknown) {
			d.set.Log.Warn("delete compacted history", "doc", d.id, "err", err)
		}
	})
}

// Sweep removes the entries before a cut from disk. It stops early if the replica is closed or the
// document forgotten.
func (d *Doc) Sweep() error {
	ctx := context.Background() // each batch is short, and d.alive stops the sweep between them
	for {
		n, cut, err := d.set.Store.PendingCut(ctx, d.id)
		if err != nil || !cut {
			return err
		}
		t, err := d.set.Store.Tip(ctx, d.id)
		if err != nil {
			return err
		}
		if err := d.set.Store.Sweep(ctx, d.id, n, t, d.Alive); err != nil {
			return err
		}
		if r, ok := d.set.Datastore.(store.Reclaimer); ok {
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
	if d.Forgotten() {
		return false, store.ErrUnknown
	}
	return d.set.Store.FinishCut(ctx, d.id, first)
}

// Replacement is the way in which another history differs from the log that it replaces.
type Replacement int

// The replacements.
const (
	Compacted Replacement = iota // it begins after all local commits
	Completed                    // it has the local commits, and those that were compacted here
)

// Replace swaps the log that ends at old for the history h, and reloads the document.
func (t Turn) Replace(ctx context.Context, old store.Tip, h store.History, how Replacement) (err error) {
	d := t.doc
	// A newer base drops the local commits, so first save any work that it may lack, and record which commits go.
	if how == Compacted {
		err = d.rescueFromBase(ctx, h.Base)
	}
	if how == Compacted && err == nil {
		err = d.recordReplaced(ctx, old)
	}
	if err == nil {
		err = d.set.Store.Replace(ctx, d.id, old, h)
	}
	if err != nil {
		return fmt.Errorf("restart %s from its base: %w", d.id, err)
	}

	if how == Compacted {
		d.set.Log.Info("document history replaced by a compacted base", "doc", d.id, "horizon", h.Base.At, "before", old.Len(), "now", len(h.Blocks))
	} else {
		d.set.Log.Warn("a commit has cancelled the document's horizon, and its history was fetched again", "doc", d.id, "before", old.Len(), "now", len(h.Blocks))
	}

	// The state in memory belongs to the old log.
	d.fail(nil, crdt.ErrBeforeHorizon)
	if _, err := d.load(ctx); err != nil { // the log is replaced all the same, and the next call loads it
		d.set.Log.Warn("load document", "doc", d.id, "err", err)
	}

	d.mu.Lock()
	d.notify([]Delta{{}}) // a delta without a path: anything may have changed
	d.mu.Unlock()
	d.SweepSoon()
	return nil
}

// recordReplaced records the commits of the log that ends at t as dropped, before a newer base replaces them.
func (d *Doc) recordReplaced(ctx context.Context, t store.Tip) error {
	var ids []commit.ID
	err := d.set.Store.Read(ctx, d.id, t.First, t.End, func(b block.Block) error {
		id, _ := commit.IDOf(b.Cid())
		ids = append(ids, id)
		return nil
	})
	if err != nil && !errors.Is(err, store.ErrDamaged) { // the base may still replace a damaged log
		return err
	}
	return d.set.Dropped.Add(ctx, d.id, ids)
}

// repairLog rebuilds the index of commits, which an interrupted Replace may have left pointing at another log.
func (d *Doc) repairLog(ctx context.Context, t store.Tip) error {
	if !d.private || t.BaseParts == 0 { // in version 1, a base never restores commits that the log once held
		return nil
	}
	return d.set.Store.Reindex(ctx, d.id, t)
}

// ErrSweeping means that a compaction or Forget has taken effect, but has not finished deleting the old data.
var ErrSweeping = errors.New("the change took effect, and the old data is still being deleted")

// AwaitSweep runs Sweep in the background, so that it outlasts ctx, and waits for it.
func (d *Doc) AwaitSweep(ctx context.Context) error {
	swept := make(chan error, 1)
	if !d.Spawn(func() { swept <- d.Sweep() }) {
		return store.ErrClosed
	}
	select {
	case err := <-swept:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrSweeping, ctx.Err())
	}
}
