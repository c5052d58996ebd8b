package spaces

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// A document of a workspace is in use, in the trash, or gone. All members agree on which are in use. Each counts the time
// in the trash by itself, so a document may be gone on one device and still in the trash of another.

var (
	errGone       = fmt.Errorf("%w: it was deleted, and its time in the trash is over", store.ErrUnknown)
	errInTrash    = fmt.Errorf("%w: it is in the trash; restore it first", store.ErrUnknown)
	errNotInTrash = fmt.Errorf("%w in the trash", store.ErrUnknown)
)

// isInUse reports whether a document that is listed or here is neither deleted, purged nor foreign.
func (w *Workspace) isInUse(l *workspace.Listing, id commit.ID) bool {
	_, deleted := l.Deletion(id)
	fate := w.Team().Fate(id)
	if deleted || fate == workspace.Purged || w.space.isForeign(id) {
		return false
	}

	// A change of roles can undo a deletion after all devices have dropped the document. It returns only with a copy.
	return fate != workspace.Expired || w.index.spaces.docs.Lookup(id) != nil
}

// isGone reports whether a document's time in this device's trash has ended, or will never begin. It may be spared here.
func (w *Workspace) isGone(ctx context.Context, l *workspace.Listing, id commit.ID) bool {
	fate := w.Team().Fate(id)
	deletion, deleted := l.Deletion(id)
	switch {
	case fate == workspace.Purged:
		return true
	case !deleted:
		return false
	case fate == workspace.Expired && w.local(ctx, id) == nil:
		return true
	}
	if left, err := w.timeLeft(ctx, id, deletion); err != nil || left > 0 {
		return false
	}
	return w.local(ctx, id) == nil || w.hasUnseenWork(ctx, id) // any other lasts until it is dropped
}

// isInTrash reports whether a document is deleted and can still be restored on this device, or is spared here.
func (w *Workspace) isInTrash(ctx context.Context, l *workspace.Listing, id commit.ID) bool {
	if w.isGone(ctx, l, id) {
		return w.hasUnseenWork(ctx, id)
	}
	if _, deleted := l.Deletion(id); !deleted {
		return false
	}
	return w.local(ctx, id) != nil || (l.Has(id) && !w.space.isForeign(id))
}

// timeLeft returns how long a deletion has yet to last, as of the last pass.
func (w *Workspace) timeLeft(ctx context.Context, id commit.ID, d workspace.Deletion) (time.Duration, error) {
	count, err := w.index.set.Store.TrashCount(ctx, w.index.id, id)
	if err != nil {
		return 0, err
	}
	clock, err := w.index.set.Store.TrashClock(ctx, w.index.id)
	if err != nil {
		return 0, err
	}
	return w.index.spaces.term.Left(d, count, clock), nil
}

// resolveExisting is resolve for a document that is in use or in the trash.
func (w *Workspace) resolveExisting(ctx context.Context, l *workspace.Listing, nameOrID string) (commit.ID, error) {
	id, err := w.resolve(l, nameOrID)
	if err != nil {
		if _, absent := w.resolveInTrash(ctx, l, nameOrID); absent == nil {
			return id, errInTrash
		}
		return id, err
	}
	if w.isGone(ctx, l, id) && !w.hasUnseenWork(ctx, id) {
		return id, errGone
	}
	return id, nil
}

// resolveInTrash returns the document in the trash with a name or ID. A name finds a page before its merged twins.
func (w *Workspace) resolveInTrash(ctx context.Context, l *workspace.Listing, nameOrID string) (commit.ID, error) {
	ids := slices.DeleteFunc(l.Named(nameOrID), func(id commit.ID) bool { return w.isInTrash(ctx, l, l.MergedInto(id)) })
	if id, notID := stored.ParseID(nameOrID); notID == nil {
		ids = []commit.ID{id}
	}
	ids = slices.DeleteFunc(ids, func(id commit.ID) bool { return !w.isInTrash(ctx, l, id) })

	switch len(ids) {
	case 0:
		return commit.ID{}, errNotInTrash
	case 1:
		return ids[0], nil
	}
	return commit.ID{}, fmt.Errorf("%d documents in the trash have that name; give the ID of one: %w", len(ids), store.ErrName)
}

// DeletedDoc is a document in the trash.
// replica.DeletedDoc documents it.
type DeletedDoc struct {
	WorkspaceDoc
	Left   time.Duration
	Spared bool
	By     crdt.Blame
}

// Trash returns the documents in this device's trash, sorted by name and ID.
func (w *Workspace) Trash(ctx context.Context) (list []DeletedDoc, err error) {
	err = w.Call(ctx, "list the trash of", func(ctx context.Context, l *workspace.Listing) error {
		deletions := l.Deletions()
		for id, fate := range w.Team().Fates() {
			if fate == workspace.Purged { // a concurrent restore may have removed its entry
				deletions[id] = 0
			}
		}

		for id := range deletions {
			deleted, err := w.inTrash(ctx, l, id)
			if err != nil {
				return err
			}
			if deleted != nil {
				list = append(list, *deleted)
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b DeletedDoc) int { return a.Compare(b.WorkspaceDoc) })
	return list, nil
}

// Deleted returns a document's entry in this device's trash, or nil.
func (w *Workspace) Deleted(ctx context.Context, id commit.ID) (deleted *DeletedDoc, err error) {
	err = w.Call(ctx, "check the trash of", func(ctx context.Context, l *workspace.Listing) (err error) {
		deleted, err = w.inTrash(ctx, l, id)
		return err
	})
	return deleted, err
}

func (w *Workspace) inTrash(ctx context.Context, l *workspace.Listing, id commit.ID) (*DeletedDoc, error) {
	if !w.isInTrash(ctx, l, id) {
		return nil, nil
	}
	d := &DeletedDoc{WorkspaceDoc: entryOf(l, id), Spared: w.isGone(ctx, l, id)}
	err := w.index.stored.UseSealed(ctx, func(s *stored.State) (err error) {
		d.By, err = workspace.Deleter(s.Core, id)
		return err
	})
	if deletion, _ := l.Deletion(id); err == nil && !d.Spared {
		d.Left, err = w.timeLeft(ctx, id, deletion)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Delete puts a document, given by its name or ID, into the trash of all members.
func (w *Workspace) Delete(ctx context.Context, nameOrID string) error {
	return w.Call(ctx, fmt.Sprintf("delete %q in", nameOrID), func(ctx context.Context, _ *workspace.Listing) error {
		return w.changeList(ctx, func(l *workspace.Listing) error { return w.enterDeletion(ctx, l, nameOrID) })
	})
}

func (w *Workspace) enterDeletion(ctx context.Context, l *workspace.Listing, nameOrID string) error {
	id, err := w.resolveExisting(ctx, l, nameOrID)
	if err != nil {
		return err
	}

	// A repeated call writes nothing, or it would begin the count again, and could undo a concurrent restore.
	if _, deleted := l.Deletion(id); deleted && w.me().Role >= commit.Write {
		return nil
	}
	docs := withMerged(l, func(twin commit.ID) bool { return w.isInUse(l, twin) }, id)
	seen := make(map[commit.ID]workspace.Seen)
	for _, doc := range docs {
		seen[doc] = w.seenOf(ctx, doc)
	}
	return w.EditIndex(ctx, func(tx *crdt.Tx) {
		for _, doc := range docs {
			workspace.Delete(tx, doc, rand.Int64())
			workspace.SetSeen(tx, doc, seen[doc])
		}
	})
}

// Restore takes a document, given by its name or ID, out of the trash of all members.
func (w *Workspace) Restore(ctx context.Context, nameOrID string) (restored WorkspaceDoc, err error) {
	err = w.Call(ctx, fmt.Sprintf("restore %q in", nameOrID), func(ctx context.Context, l *workspace.Listing) error {
		id, err := w.resolveInTrash(ctx, l, nameOrID)
		if err != nil {
			return err
		}

		// All others may drop the document before they hear of the restore, so this device needs a whole copy.
		if _, err := w.await(ctx, id); err != nil {
			return err
		}
		restored = entryOf(l, id)
		return w.changeList(ctx, func(l *workspace.Listing) error { return w.removeDeletion(ctx, l, id) })
	})
	if err != nil {
		return WorkspaceDoc{}, err
	}
	return restored, nil
}

func (w *Workspace) removeDeletion(ctx context.Context, l *workspace.Listing, id commit.ID) error {
	// The document may have been dropped or restored while Restore waited for it.
	if w.space.doc(id) == nil || (w.isGone(ctx, l, id) && !w.hasUnseenWork(ctx, id)) {
		return errGone
	}
	if w.Team().Fate(id) == workspace.Purged {
		return errPurged
	}
	if w.isInUse(l, id) {
		return nil
	}
	if err := w.checkFree(l, entryOf(l, id).Name); err != nil && !w.isMerged(l, id) {
		return fmt.Errorf("rename one of them first: %w", err)
	}

	docs := withMerged(l, func(twin commit.ID) bool { return w.isInTrash(ctx, l, twin) && !w.lacks(ctx, twin) }, id)
	return w.EditIndex(ctx, func(tx *crdt.Tx) {
		for _, doc := range docs {
			workspace.Restore(tx, doc)
		}
	})
}

// Purge destroys documents in the trash, given by their names or IDs, and their merged twins, for all members and keepers.
// On this device it spares no edits.
func (w *Workspace) Purge(ctx context.Context, namesOrIDs []string) error {
	return w.Call(ctx, "purge documents of", func(ctx context.Context, _ *workspace.Listing) error {
		w.index.members.SyncBriefly(ctx) // another member may have restored one
		return w.drop(ctx, func() ([]commit.ID, error) {
			l, err := w.listing(ctx)
			if err != nil {
				return nil, err
			}
			return w.signPurge(ctx, l, namesOrIDs)
		})
	})
}

// signPurge signs the notices that a purge needs, and returns its documents. A spared one needs neither a notice nor a role,
// since the others drop it anyway.
func (w *Workspace) signPurge(ctx context.Context, l *workspace.Listing, namesOrIDs []string) (ids []commit.ID, _ error) {
	for _, nameOrID := range namesOrIDs {
		id, err := w.resolveInTrash(ctx, l, nameOrID)
		if err != nil {
			return nil, fmt.Errorf("find %q, which must be deleted first: %w", ticket.Document.Hide(nameOrID), err)
		}
		ids = append(ids, id)
	}

	isManager := w.me().Role >= commit.Manage && w.index.stored.CheckRemoved() == nil
	due := slices.Clone(ids)
	if isManager {
		// Any writer can enter a merge, so a twin goes only if it is deleted too. One that is spared already stays here,
		// since its edits are not in the page that the user may have saved.
		isDeleted := func(twin commit.ID) bool { _, deleted := l.Deletion(twin); return deleted }
		for _, twin := range withMerged(l, isDeleted, slices.Clone(ids)...) {
			if slices.Contains(due, twin) {
				continue
			}
			due = append(due, twin)
			if !w.IsSpared(ctx, l, twin) {
				ids = append(ids, twin)
			}
		}
	}

	due = slices.DeleteFunc(due, func(id commit.ID) bool {
		return w.Team().Fate(id) == workspace.Purged || (!isManager && w.IsSpared(ctx, l, id))
	})
	if len(due) == 0 {
		return ids, nil
	}
	if err := w.index.stored.CheckRemoved(); err != nil {
		return nil, err
	}
	if isManager { // sign refuses any other
		if err := w.enterMissingSeen(ctx, due); err != nil {
			return nil, err
		}
	}
	return ids, w.sign(ctx, workspace.Purged, due)
}

// sign writes the notices that give documents a fate.
func (w *Workspace) sign(ctx context.Context, fate workspace.Fate, ids []commit.ID) error {
	if len(ids) == 0 {
		return nil
	}
	notices, err := w.Team().Notices(w.index.set.Author, fate, ids)
	if err != nil {
		return err
	}
	_, err = membership.Change(ctx, w.index.stored, func(m *membership.Amending) error {
		for _, a := range notices {
			if err := m.Amend(a); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// IsDeleted reports whether the document belongs to a workspace, and is no longer in use there.
func (d *Doc) IsDeleted(ctx context.Context) bool {
	w := d.FindWorkspace(ctx)
	if w == nil {
		return false
	}
	l, err := w.listing(ctx)
	return err == nil && !w.isInUse(l, d.id)
}
