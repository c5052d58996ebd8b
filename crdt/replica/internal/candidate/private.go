package candidate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// A horizon of a private document excludes no commit. If a commit arrives that needs compacted history, the replica
// fetches that history again from the member that has merged the commit.

// ErrDiverged means that two histories of a private document cannot be merged.
var ErrDiverged = fmt.Errorf("the two histories have split before a compaction, and their members differ; "+
	"on the node with the old backup, fork the document to keep its content, forget it, and join again: %w", crdt.ErrBeforeHorizon)

// IsProven reports whether the candidate has commits, and they prove its base if it has one.
func (b *Candidate) IsProven() bool {
	return b.Core.Len() > 0 && (b.Base == nil || b.Core.Proven())
}

func absorbPrivate(ctx context.Context, turn stored.Turn, from peer.ID, b *Candidate, h store.History) (applied int, err error) {
	d := turn.Doc()
	var how relation
	look := func(s *stored.State) error { how = b.relationToPrivate(s.Core); return nil }
	if err := turn.Use(ctx, look); err != nil {
		return 0, err
	}

	switch how {
	case older:
		return 0, nil
	case diverged:
		return 0, ErrDiverged
	case overlapping:
		report, err := turn.Integrate(ctx, from, h.Blocks, h.Heads)
		if applied = len(report.Applied); err != nil {
			return applied, err
		}
	}

	// Overlapping histories usually merge above. The candidate's heads are stranded if they need commits that were
	// compacted here and that the candidate still has. Its history, with the local commits added, then replaces the
	// log.
	var tip store.Tip
	stranded := false
	err = turn.Use(ctx, func(s *stored.State) error {
		tip, stranded = s.Tip, stored.Lacks(s.Core, h.Heads) && startsIn(s.Core, b.Core)
		return nil
	})
	if err != nil {
		return applied, err
	}
	replacement := stored.Compacted
	if how == overlapping {
		replacement = stored.Completed
		if !stranded {
			return applied, nil
		}
		if h, err = withLocal(ctx, d, b, tip); err != nil {
			return applied, err
		}
	}

	// A keeper charges the whole new history to the owner's quota before it stores it.
	size := store.SizeOf(h.Blocks)
	if h.Base != nil {
		size += uint64(len(h.Base.Bytes))
	}
	if err := d.Charge(from, size); err != nil {
		return applied, err
	}
	ctx = context.WithoutCancel(ctx) // a cancellation must not leave it half done
	if err := turn.Replace(ctx, tip, h, replacement); err != nil {
		turn.Unload(err) // so that the next load calls repairLog
		return len(h.Blocks), err
	}
	if replacement == stored.Completed {
		err = turn.KeepWork(ctx, tip.Heads)
	}
	return len(h.Blocks), err
}

// withLocal returns the candidate's history with the commits of the local log, which ends at tip.
func withLocal(ctx context.Context, d *stored.Doc, b *Candidate, tip store.Tip) (store.History, error) {
	var blocks []block.Block
	err := d.Set().Store.Read(ctx, d.ID(), tip.First, tip.End, func(c block.Block) error { blocks = append(blocks, c); return nil })
	if err == nil {
		err = b.Apply(blocks, tip.Heads)
	}
	if err == nil && stored.Lacks(b.Core, tip.Heads) {
		err = ErrDiverged
	}
	if err != nil {
		return store.History{}, fmt.Errorf("merge the history before the horizon: %w", err)
	}
	checkpoints, err := packer.Checkpoints(ctx, d.Set().Store, d.ID(), b.Core) // the signatures in earlier tips would be lost with the local log
	if err := errors.Join(err, d.Set().Store.PutCheckpoints(ctx, d.ID(), checkpoints)); err != nil {
		return store.History{}, err
	}
	return b.History()
}

// startsIn reports whether o has the commit with which a history begins.
func startsIn(history, o *crdt.Doc) bool {
	if !history.Compacted() {
		return o.Has(history.ID())
	}
	origin, err := history.Origin()
	return err == nil && o.Has(origin.At)
}

func (b *Candidate) relationToPrivate(local *crdt.Doc) relation {
	bothComplete := b.Base == nil && !local.Compacted()
	switch {
	case bothComplete, startsIn(b.Core, local), startsIn(local, b.Core):
		return overlapping
	case b.Core.Supersedes(local):
		return newer
	case slices.ContainsFunc(b.Core.LatestAmendments(), func(id commit.ID) bool { return !local.HasAmendment(id) }), b.Core.Outranks(local):
		return diverged
	}
	return older
}
