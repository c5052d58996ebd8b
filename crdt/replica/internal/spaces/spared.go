package spaces

import (
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// A deletion is a decision about the content that its author had. A document is spared on a device that has written more:
// it is gone for the workspace, but stays in that device's trash until its user restores or purges it.

var errPurged = fmt.Errorf("%w: a manager has purged it, and it stays here only for your edits; copy it into a new document, and then purge it", store.ErrUnknown)

// IsSpared reports whether a document is gone, and stays on this device for its edits.
func (w *Workspace) IsSpared(ctx context.Context, l *workspace.Listing, id commit.ID) bool {
	return w.isGone(ctx, l, id) && w.hasUnseenWork(ctx, id)
}

// hasUnseenWork reports whether a document here has edits of this device that its deleter lacked. In doubt it has, since the
// answer "no" destroys it.
func (w *Workspace) hasUnseenWork(ctx context.Context, id commit.ID) bool {
	d := w.local(ctx, id)
	if d == nil || w.me().Keeper {
		return false
	}

	var seen workspace.Seen
	var isEntered, isLocked bool
	err := w.index.stored.Use(ctx, func(s *stored.State) error {
		seen, isEntered = workspace.SeenIn(s.Core, id)
		isLocked = s.Core.Locked() > 0 // the entry may be among those commits
		return nil
	})
	if err != nil {
		return true
	}
	if !isEntered && !isLocked {
		return false
	}

	lacks, err := stored.Query(ctx, d.stored, func(s *stored.State) bool { return seen.LacksEditOf(s.Core, w.index.set.Author) })
	if err != nil {
		return d.stored.Damage() == nil // a damaged document could never be read, and must not outlast its purge
	}
	return lacks
}

// withoutUnseenWork returns those of some documents that this device may drop unasked.
func (w *Workspace) withoutUnseenWork(ctx context.Context, ids []commit.ID) []commit.ID {
	return slices.DeleteFunc(slices.Clone(ids), func(id commit.ID) bool { return w.hasUnseenWork(ctx, id) })
}

// seenOf returns what this device has of a document, which is nothing if that is missing or damaged.
func (w *Workspace) seenOf(ctx context.Context, id commit.ID) workspace.Seen {
	d := w.local(ctx, id)
	if d == nil {
		return workspace.Seen{}
	}
	seen, err := stored.Query(ctx, d.stored, func(s *stored.State) workspace.Seen { return workspace.SeenOf(s.Core) })
	if err != nil {
		return workspace.Seen{}
	}
	return seen
}

// enterMissingSeen enters what this device has of those documents whose deleter, on an earlier release, has entered nothing.
func (w *Workspace) enterMissingSeen(ctx context.Context, ids []commit.ID) error {
	ids, err := stored.Query(ctx, w.index.stored, func(s *stored.State) []commit.ID {
		return slices.DeleteFunc(slices.Clone(ids), func(id commit.ID) bool {
			_, isEntered := workspace.SeenIn(s.Core, id)
			return isEntered
		})
	})
	if err != nil {
		return err
	}

	for _, id := range ids {
		seen := w.seenOf(ctx, id)
		if err := w.EditIndex(ctx, func(tx *crdt.Tx) { workspace.SetSeen(tx, id, seen) }); err != nil {
			return err
		}
	}
	return nil
}
