package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ErrNoticesFull means that a workspace has had so many purges and expiries that it takes no further purge.
var ErrNoticesFull = workspace.ErrNoticesFull

// Delete moves a document, given by its name or ID, into the trash of all members. It needs the write role, and no network.
// The document leaves [Workspace.Docs], and its name is free. It still syncs, and takes edits, which do not restore it.
//
// While Run runs, each device drops it [Options.TrashTime] after it first saw the deletion, and managers tell the keepers.
// Garbage collection then frees its attachments. A device with edits that this one lacks keeps it: see [DeletedDoc].
func (w *Workspace) Delete(ctx context.Context, nameOrID string) error {
	return w.inner.Delete(ctx, nameOrID)
}

// DeletedDoc is a [WorkspaceDoc] in the trash, which it embeds.
//
//   - Left is how long it has yet to stay on this device. At 0 it goes after the next sync of the list.
//   - Spared means that it is purged or expired, and stays on this device for edits that its deleter lacked. It opens by
//     its ID. Copy it, or restore an expired one; [Workspace.Purge] discards it.
//   - By says who has deleted it, and when. That is unknown once the index is compacted.
type DeletedDoc = spaces.DeletedDoc

// Trash returns the deleted documents that this device can restore, and the spared ones, sorted by name and ID.
func (w *Workspace) Trash(ctx context.Context) ([]DeletedDoc, error) {
	return w.inner.Trash(ctx)
}

// Deleted returns the document's entry in the trash of its workspace, or nil if it has none.
func (d *Doc) Deleted(ctx context.Context) (*DeletedDoc, error) {
	if err := d.stored.WhileOpen(ctx, context.Context.Err); err != nil {
		return nil, fmt.Errorf("look for %s in the trash: %w", d.id, err)
	}
	w := d.place.FindWorkspace(ctx)
	if w == nil {
		return nil, nil
	}
	return w.Deleted(ctx, d.id)
}

// Restore brings a document back from the trash for all members, and first fetches it if need be. It needs the write role.
// The error is [ErrUnknown] if the trash has no such document. It is [ErrName] if several there have that name, or if a
// document in use has taken it; [Workspace.Rename] takes the ID of either.
func (w *Workspace) Restore(ctx context.Context, nameOrID string) (WorkspaceDoc, error) {
	return w.inner.Restore(ctx, nameOrID)
}

// Purge destroys documents in the trash now, and on each member's and keeper's device as soon as that hears of it. No
// restore undoes that, not even a concurrent one. It needs the manage role. If one of them is not in the trash, the error is
// [ErrUnknown], and none is purged. A page's merged twins go with it, unless they are in use.
//
// Another device with edits that the deleter lacked keeps its copy, as a spared [DeletedDoc]. Purging that needs no role.
//
// Each call uses up one of the workspace's 2,048 notices for every 23 documents, so purge many at once.
func (w *Workspace) Purge(ctx context.Context, namesOrIDs ...string) error {
	return w.inner.Purge(ctx, namesOrIDs)
}
