package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/compaction"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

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
// keeper needs a connected member that has compacted. After a removal or demotion the manager first
// syncs with each keeper, and names no horizon until all have answered.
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
	if err := d.stored.Alive(); err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	c, err = d.version.compact(ctx, now)
	if err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	if err := d.stored.AwaitSweep(ctx); err != nil {
		return c, fmt.Errorf("compact %s: %w", d.id, err)
	}
	return c, nil
}

// resumeCuts restarts the sweeps that the last run left unfinished.
func (r *Replica) resumeCuts(ctx context.Context) error {
	ids, err := r.store.Unswept(ctx)
	for _, id := range ids {
		d := r.docs[id]
		if d == nil {
			continue // it is being forgotten
		}
		d.stored.SweepSoon()
	}
	return err
}

func (d *privateDoc) compact(ctx context.Context, now bool) (Compaction, error) {
	c, err := d.compaction.Compact(ctx, now)
	return Compaction(c), err
}

func (d *publicDoc) compact(ctx context.Context, _ bool) (Compaction, error) {
	c, err := compaction.Public(ctx, &d.stored)
	return Compaction(c), err
}

func (o Options) compaction() compaction.Options {
	return compaction.Options{Wait: o.HorizonWait, Auto: o.AutoCompact}
}

// compactable implements compaction.Docs. It omits the indexes of linked devices.
type compactable struct{ shelf *privateShelf }

func (x compactable) Listed() []*compaction.Doc {
	return convert(x.shelf.only(x.shelf.replica.Docs()), compactionOf)
}

func (x compactable) Loaded() []*compaction.Doc {
	return convert(slices.DeleteFunc(x.shelf.loaded(), (*privateDoc).isIndex), compactionOf)
}

func compactionOf(d *privateDoc) *compaction.Doc { return d.compaction }

// SizeWarning says that a document's content approaches [crdt.BaseSizeMax]. It is "" while there is room.
type SizeWarning = compaction.SizeWarning

// The warnings.
const (
	NearlyFull = compaction.NearlyFull // from 24 MiB
	Full       = compaction.Full       // from 31 MiB: automatic compaction stops, while edits and sync go on
)

// CompactionStatus says what the compaction of a private document waits for.
type CompactionStatus struct {
	// Awaited are the writers whose votes a named horizon lacks, sorted.
	Awaited []commit.Author
	// Keepers are those that did not answer when this manager last tried to name a horizon after a removal or demotion,
	// sorted. Each must return, or be removed.
	Keepers []commit.Author
	// Due is when the history before an agreed horizon may be dropped, or zero.
	Due         time.Time
	SizeWarning SizeWarning
}

// CompactionStatus returns that status, and changes nothing. The error is [crdt.ErrVersion] unless the document is private.
func (d *Doc) CompactionStatus(ctx context.Context) (status CompactionStatus, err error) {
	err = d.stored.Use(ctx, func(s *stored.State) error {
		p, ok := d.asPrivate()
		if !ok {
			return fmt.Errorf("read compaction of %s: %w", d.id, crdt.ErrVersion)
		}
		now, err := p.compaction.StatusOf(ctx, s)
		status = CompactionStatus{Awaited: now.Awaited, Keepers: now.Keepers, Due: now.Due, SizeWarning: now.SizeWarning}
		return err
	})
	return status, err
}
