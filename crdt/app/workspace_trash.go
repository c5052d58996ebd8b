package app

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Delete moves a document into the trash of all members. It needs the role Write, and works offline. The document leaves
// [Workspace.Docs], and its name is free. [LoadIn] still opens it by its ID, and edits do not restore it: see
// [Doc.WatchDeleted].
//
// Each device drops it 30 days after it first saw the deletion. Calls of a Doc that is still open then fail with
// [ErrUnknown]. A device with edits that this one lacks keeps it: see [DeletedDoc].
func (w *Workspace) Delete(ctx context.Context, nameOrID string) error {
	return w.space.Delete(ctx, nameOrID)
}

// DeletedDoc is a document in the trash.
type DeletedDoc struct {
	WorkspaceDoc
	Left time.Duration // until this device drops it
	// Spared means that it is purged or expired, and stays on this device for edits that its deleter lacked. Open it by
	// its ID and save it with [CopyIn], or restore an expired one. [Workspace.Purge] discards it.
	Spared bool
	// By says who has deleted it, and when.
	By Author
}

func deletedDocOf(d replica.DeletedDoc) DeletedDoc {
	return DeletedDoc{workspaceDocOf(d.WorkspaceDoc), d.Left, d.Spared, authorOf(d.By)}
}

// deleted returns the document's entry in the trash of its workspace, or nil.
func (d *Doc[T]) deleted(ctx context.Context) (*DeletedDoc, error) {
	entry, err := d.doc.Deleted(ctx)
	if entry == nil {
		return nil, err
	}
	return new(deletedDocOf(*entry)), nil
}

// WatchDeleted yields the document's entry in the trash of its workspace, or nil while it is in use. It yields at once, and
// after each deletion or restore by any member, until ctx ends. A deleted document still takes edits, so an editor should
// show this, and offer [Workspace.Restore]. Once this device has dropped the document, the error is [ErrUnknown].
func (d *Doc[T]) WatchDeleted(ctx context.Context) iter.Seq2[*DeletedDoc, error] {
	return func(yield func(*DeletedDoc, error) bool) {
		var watcher sync.WaitGroup
		defer watcher.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		listed := make(chan struct{}, 1)
		if w := d.doc.Workspace(); w != nil {
			watcher.Go(func() {
				for changed := range w.Watch(ctx) {
					if changed.ID == w.Index().ID() {
						notify.Send(listed)
					}
				}
			})
		}
		watch(ctx, d.app, listed, yield, func() (*DeletedDoc, error) { return d.deleted(ctx) })
	}
}

// Trash returns the deleted documents that this device can restore, and the spared ones, sorted by name and ID.
// [Workspace.Watch] yields the workspace's own ID when they change.
func (w *Workspace) Trash(ctx context.Context) (docs []DeletedDoc, err error) {
	list, err := w.space.Trash(ctx)
	for _, d := range list {
		docs = append(docs, deletedDocOf(d))
	}
	return docs, err
}

// Restore brings a document back from the trash for all members. It needs the role Write. The error is [ErrUnknown] if
// the trash has no such document, and [ErrName] if another has taken its name: rename either by its ID.
func (w *Workspace) Restore(ctx context.Context, nameOrID string) error {
	_, err := w.space.Restore(ctx, nameOrID)
	return err
}

// Purge destroys documents in the trash now, for all members and keepers, and for good. It needs the role Manage. A
// workspace takes a limited number of purges, so pass many documents at once. Their attachments leave the disk in the
// background.
//
// Another device with edits that the deleter lacked keeps its copy, as a spared [DeletedDoc]. Purging that needs no role.
func (w *Workspace) Purge(ctx context.Context, namesOrIDs ...string) error {
	return w.space.Purge(ctx, namesOrIDs...)
}
