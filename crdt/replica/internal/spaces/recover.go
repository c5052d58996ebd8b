package spaces

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// lostDevices returns the devices that recoveries have removed from an index, if this device owns it.
func lostDevices(index *crdt.Doc, me commit.Author) (lost roster.List) {
	if index.Role(me) < commit.Owner {
		return nil
	}
	amendments, everyone := roster.Authority(index), roster.Everyone(index)
	for i := range amendments.Len() {
		e := amendments.Entry(i)
		recovers := index.Role(e.Author) == commit.Recovery && !workspace.IsStamped(e.Author, e.Amendment)
		if x := e.Revocation; recovers && x != nil && len(x.Cut) == 0 {
			lost = append(lost, everyone.Filter(func(m crdt.Device) bool { return x.Names(m.Card) })...)
		}
	}
	return lost
}

// LostEdits returns the void edits of the documents that have work of a lost device. The index decides who is lost: in
// a document, the removal of its creator looks like a recovery too.
func (w *Workspace) LostEdits(ctx context.Context) (map[*Doc][]commit.ID, error) {
	lost, err := stored.Query(ctx, w.index.stored, func(s *stored.State) roster.List { return lostDevices(s.Core, w.index.set.Author) })
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}

	edits := make(map[*Doc][]commit.ID)
	for _, d := range w.Present(ctx, l) {
		err := d.stored.Use(ctx, func(s *stored.State) error {
			work, err := s.Core.LostWork()
			if slices.ContainsFunc(work.Edits, func(id commit.ID) bool { author, _ := s.Core.AuthorOf(id); return lost.Has(author) }) {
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
