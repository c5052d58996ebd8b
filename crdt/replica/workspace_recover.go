package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// findWorkspace is Workspace for a document that may not have been loaded yet. It loads only a compacted one.
func (d *Doc) findWorkspace(ctx context.Context) *Workspace {
	joined := d.replica.spaces.joined()
	if len(joined) == 0 || d.related() != nil {
		return d.Workspace()
	}
	first, err := d.replica.store.Block(ctx, d.id)
	if err != nil {
		_ = d.stored.Touch(ctx) // a damaged document has reported itself
		return d.Workspace()
	}
	kind, key := workspace.OfFirst(d.id, first)
	for _, w := range joined {
		if kind == workspace.Document && w.space.key == key {
			return w
		}
	}
	return nil
}

// lostDevices returns the devices that recoveries have removed from an index, if this device owns it.
func lostDevices(index *crdt.Doc, me commit.Author) (lost roster.List) {
	if index.Role(me) < commit.Owner {
		return nil
	}
	amendments, everyone := roster.Authority(index), roster.Everyone(index)
	for i := range amendments.Len() {
		e := amendments.Entry(i)
		if x := e.Revocation; x != nil && len(x.Cut) == 0 && index.Role(e.Author) == commit.Recovery {
			lost = append(lost, everyone.Filter(func(m crdt.Device) bool { return x.Names(m.Card) })...)
		}
	}
	return lost
}

// lostEdits returns the void edits of the documents that have work of a lost device. The index decides who is lost: in
// a document, the removal of its creator looks like a recovery too.
func (w *Workspace) lostEdits(ctx context.Context) (map[*privateDoc][]commit.ID, error) {
	lost, err := stored.Query(ctx, &w.index.stored, func(s *stored.State) roster.List { return lostDevices(s.Core, w.index.replica.author) })
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}

	edits := make(map[*privateDoc][]commit.ID)
	for _, d := range w.present(ctx, l) {
		err := d.stored.Use(ctx, func(s *stored.State) error {
			work, err := s.Core.LostWork()
			if slices.ContainsFunc(work.Edits, func(id commit.ID) bool { author, _ := s.Core.AuthorOf(id); return lost.Has(author) }) {
				edits[d] = work.Edits
			}
			return err
		})
		if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnknown) { // Pending lists those
			return nil, err
		}
	}
	return edits, nil
}

// reapply makes the lost edits of all documents again, and returns them. It follows the index's own lost work, whose
// removals must reach a document before its edits do. A document that fails stops no other.
func (w *Workspace) reapply(ctx context.Context, o ReapplyOptions) (applied []commit.ID, failed error) {
	unfetched, err := w.settle(ctx, SettleOptions{Key: o.Key}, unreportedToo)
	if err != nil {
		return nil, err
	}

	edits, failed := w.lostEdits(ctx)
	for d := range edits {
		work, err := d.reapply(ctx, o)
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("apply lost work to %s of workspace %s: %w", d.id, w.index.id, err))
		}
		applied = append(applied, work.Edits...)
	}
	if failed == nil && len(unfetched) > 0 {
		failed = fmt.Errorf("apply lost work to workspace %s: a member did not send its version of %s; try again: %w", w.index.id, namesOf(unfetched), ErrUnreachable)
	}
	return applied, failed
}
