package spaces

import (
	"context"
	"errors"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// LocksWorkOf reports whether commits of these devices wait for a key. A revocation cannot follow those, and so voids them.
func (d *Doc) LocksWorkOf(ctx context.Context, devices roster.List) bool {
	locks, _ := stored.Query(ctx, d.stored, func(s *stored.State) bool { return workspace.LocksWork(s.Core, devices) }) // a damaged document gets no revocation
	return locks
}

// KeepWork enters the last commits of the leaving devices in the index, so that a manager with an older copy does not void
// them. It returns the documents in which later ones wait for a key.
func (w *Workspace) KeepWork(ctx context.Context, leaving roster.List) (locked []Entry, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	var work []workspace.Work
	for _, d := range w.Present(ctx, l) {
		more, _ := stored.Query(ctx, d.stored, func(s *stored.State) []workspace.Work { return workspace.WorkOf(s.Core, leaving) })
		work = append(work, more...) // a damaged document has none
		if d.LocksWorkOf(ctx, leaving) {
			locked = append(locked, entryOf(l, d.id))
		}
	}

	err = w.EditIndex(ctx, func(tx *crdt.Tx) { l.Keep(tx, leaving, work) })
	switch {
	case errors.Is(err, crdt.ErrRole): // the revocation reports it, and those in other roots must go on
	case errors.Is(err, crdt.ErrLocked), errors.Is(err, crdt.ErrFull): // the member can cause these, and must not stay by them
		w.index.set.Log.Warn("record the last edits of a member who leaves a workspace", "doc", w.index.id, "err", err)
	case err != nil:
		return nil, err
	}
	return locked, nil
}
