package spaces

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// CompleteRecovery takes over the work that a change has brought of the devices that the document, or its workspace, has lost.
func (d *Doc) CompleteRecovery(c *stored.Change) error {
	isFirst := len(c.Before) == 0 // whatever is void in those commits was so before
	if isFirst || c.State.Core.Role(d.set.Author) != commit.Owner {
		return nil
	}
	if w := d.Workspace(); w != nil {
		return d.Recovery().Complete(c, w.Team().Lost)
	}
	if membership.CheckOwnMembers(c.State.Core) != nil { // its index is not here
		return nil
	}
	return d.Recovery().Complete(c, workspace.LostDevices(c.State.Core))
}

// LostEdits returns the void edits of the documents that have work of a lost device. Only an owner gets any.
func (w *Workspace) LostEdits(ctx context.Context) (map[*Doc][]commit.ID, error) {
	lost := w.Team().Lost
	if len(lost) == 0 || w.me().Role < commit.Owner {
		return nil, nil
	}
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}

	edits := make(map[*Doc][]commit.ID)
	for _, d := range w.Present(ctx, l) {
		err := d.stored.Use(ctx, func(s *stored.State) error {
			work, err := s.Core.LostWorkOf(lost)
			if len(work.Edits) > 0 {
				edits[d] = work.Edits
			}
			return err
		})
		if err != nil && !isAbsent(err) {
			return nil, err
		}
	}
	return edits, nil
}

// Reapply repeats the lost edits of all documents, and returns them. It follows the index's own lost work, whose
// removals must reach a document before its edits do. A document that fails stops no other.
func (w *Workspace) Reapply(ctx context.Context, key ed25519.PrivateKey) (applied []commit.ID, failed error) {
	unfetched, err := w.settle(ctx, SettleOptions{Key: key}, UnreportedToo)
	if err != nil {
		return nil, err
	}

	edits, failed := w.LostEdits(ctx)
	for d := range edits {
		work, err := d.Recovery().Reapply(ctx, key)
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("apply lost work to %s of workspace %s: %w", d.id, w.index.id, err))
		}
		applied = append(applied, work.Edits...)
	}
	if failed == nil && len(unfetched) > 0 {
		failed = fmt.Errorf("apply lost work to workspace %s: a member did not send its version of %s; try again: %w", w.index.id, NamesOf(unfetched), stream.ErrUnreachable)
	}
	return applied, failed
}

// RemoveOwner removes another owner from the index, whom only the recovery key outranks.
func (w *Workspace) RemoveOwner(ctx context.Context, key ed25519.PrivateKey, who commit.Author, oneDevice bool, cut []commit.ID) (e membership.Effect, err error) {
	if err := cmp.Or(w.index.stored.CheckRemoved(), w.CheckKey(key)); err != nil {
		return e, err
	}
	err = w.index.Recovery().CommitAs(ctx, key, func(m *membership.Amending) (err error) {
		e, err = m.Revoke(who, oneDevice, cut, w.Team().Handover(m.Device)...)
		if err != nil {
			return err
		}
		return cmp.Or(m.Rekey(), m.Supply())
	})
	return e, err
}
