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

// isGone reports whether a document has left this device's trash, or will never enter it.
func (w *Workspace) isGone(ctx context.Context, l *workspace.Listing, id commit.ID) bool {
	fate := w.Team().Fate(id)
	deletion, deleted := l.Deletion(id)
	switch {
	case fate == workspace.Purged:
		return true
	case !deleted, w.local(ctx, id) != nil:
		return false
	case fate == workspace.Expired:
		return true
	}
	left, err := w.timeLeft(ctx, id, deletion)
	return err == nil && left == 0
}

// isInTrash reports whether a document is deleted, and can still be restored on this device.
func (w *Workspace) isInTrash(ctx context.Context, l *workspace.Listing, id commit.ID) bool {
	if _, deleted := l.Deletion(id); !deleted || w.isGone(ctx, l, id) {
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
	if w.isGone(ctx, l, id) {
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

// Deleted is a document in the trash.
// replica.DeletedDoc documents it.
type Deleted struct {
	Entry
	Left time.Duration
}

// Trash returns the documents in this device's trash, sorted by name and ID.
func (w *Workspace) Trash(ctx context.Context) (list []Deleted, err error) {
	err = w.Call(ctx, "list the trash of", func(ctx context.Context, l *workspace.Listing) error {
		for id, deletion := range l.Deletions() {
			if !w.isInTrash(ctx, l, id) {
				continue
			}
			left, err := w.timeLeft(ctx, id, deletion)
			if err != nil {
				return err
			}
			list = append(list, Deleted{entryOf(l, id), left})
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b Deleted) int { return a.Compare(b.Entry) })
	return list, nil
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
	return w.EditIndex(ctx, func(tx *crdt.Tx) {
		for _, doc := range docs {
			workspace.Delete(tx, doc, rand.Int64())
		}
	})
}

// Restore takes a document, given by its name or ID, out of the trash of all members.
func (w *Workspace) Restore(ctx context.Context, nameOrID string) (restored Entry, err error) {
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
		return Entry{}, err
	}
	return restored, nil
}

func (w *Workspace) removeDeletion(ctx context.Context, l *workspace.Listing, id commit.ID) error {
	// The document may have been dropped or restored while Restore waited for it.
	if w.space.doc(id) == nil || w.isGone(ctx, l, id) {
		return errGone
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

// Purge destroys documents in the trash, given by their names or IDs, for all members and keepers.
func (w *Workspace) Purge(ctx context.Context, namesOrIDs []string) error {
	return w.Call(ctx, "purge documents of", func(ctx context.Context, _ *workspace.Listing) error {
		w.index.members.SyncBriefly(ctx) // another member may have restored one
		if err := w.changeList(ctx, func(l *workspace.Listing) error { return w.signPurge(ctx, l, namesOrIDs) }); err != nil {
			return err
		}
		return w.dropByNotice(ctx)
	})
}

func (w *Workspace) signPurge(ctx context.Context, l *workspace.Listing, namesOrIDs []string) error {
	var ids []commit.ID
	for _, nameOrID := range namesOrIDs {
		id, err := w.resolveInTrash(ctx, l, nameOrID)
		if err != nil {
			return fmt.Errorf("find %q, which must be deleted first: %w", ticket.Document.Hide(nameOrID), err)
		}
		ids = append(ids, id)
	}
	return w.sign(ctx, workspace.Purged, ids)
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
