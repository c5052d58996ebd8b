package spaces

import (
	"context"
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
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
// them. It returns the documents in which some wait for a key or a role.
func (w *Workspace) KeepWork(ctx context.Context, leaving roster.List) (locked []Entry, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	var work []workspace.Work
	for _, d := range w.Present(ctx, l) {
		if d.awaitsRole(ctx, leaving) {
			w.TendNow(ctx, d)
		}
		more, _ := stored.Query(ctx, d.stored, func(s *stored.State) []workspace.Work { return workspace.WorkOf(s.Core, leaving) })
		work = append(work, more...) // a damaged document has none
		if d.LocksWorkOf(ctx, leaving) || d.awaitsRole(ctx, leaving) {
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

// RecordUnfetched keeps the documents pending in which a departure may void work, in place of earlier records about these
// devices. It precedes the revocation, so that no crash hides the loss.
func (w *Workspace) RecordUnfetched(ctx context.Context, c *CatchUp, leaving roster.List, docs []Entry) error {
	turn, err := w.index.stored.TakeTurn(ctx) // the turn keeps out Forget
	if err != nil {
		return err
	}
	defer turn.End()
	old, err := w.index.set.Store.Unfetched(ctx, w.index.id)
	if err != nil {
		return err
	}

	// A reader's work has been void since the demotion, whose records stay.
	writers := leaving.Filter(func(m crdt.Device) bool { return m.Role >= commit.Write })
	old = slices.DeleteFunc(old, func(u store.Unfetched) bool { return !writers.Has(u.Device) })
	var now []store.Unfetched
	for _, d := range docs {
		for _, m := range writers {
			now = append(now, store.Unfetched{Doc: d.ID, Device: m.Card.Device, Amendments: w.Team().Amendments(), From: c.owing(d.ID)})
		}
	}
	return w.index.set.Store.ReplaceUnfetched(ctx, w.index.id, old, now)
}

// CopyUnfetched gives the records that still hold to the same index in another replica.
func (w *Workspace) CopyUnfetched(ctx context.Context, to *Doc) error {
	records, err := w.index.set.Store.Unfetched(ctx, w.index.id)
	if err != nil {
		return err
	}
	records = slices.DeleteFunc(records, func(u store.Unfetched) bool { return w.Team().LetsWrite(u.Device, u.Amendments) })

	turn, err := to.stored.TakeTurn(ctx) // the turn keeps out Forget
	if err != nil {
		return err
	}
	defer turn.End()

	// Each replica numbers the amendments as they arrive, so there only a grant after the latest one can end a record.
	err = turn.Use(ctx, func(s *stored.State) error {
		for i := range records {
			records[i].Amendments = s.Core.AmendmentCount() - 1
		}
		return nil
	})
	if err != nil {
		return err
	}
	return to.set.Store.ReplaceUnfetched(ctx, to.id, nil, records)
}

// pendingWork returns the documents of those records that still hold.
func (w *Workspace) pendingWork(ctx context.Context, l *workspace.Listing) (list []PendingDoc, _ error) {
	records, err := w.index.set.Store.Unfetched(ctx, w.index.id)
	for _, u := range records {
		switch {
		case w.Team().LetsWrite(u.Device, u.Amendments):
		case u.Doc == w.index.id:
			list = append(list, PendingDoc{Entry{u.Doc, w.index.stored.Name()}, NeedWork})
		case w.isGone(ctx, l, u.Doc):
		case l.Has(u.Doc) || w.space.doc(u.Doc) != nil:
			list = append(list, PendingDoc{entryOf(l, u.Doc), NeedWork})
		}
	}
	return list, err
}

// dropUnfetched deletes the records that a catch-up has shown to be harmless, or with Force all.
func (w *Workspace) dropUnfetched(ctx context.Context, c *CatchUp, o SettleOptions) error {
	records, err := w.index.set.Store.Unfetched(ctx, w.index.id)
	if err != nil {
		return err
	}
	if !o.Force {
		records = slices.DeleteFunc(records, func(u store.Unfetched) bool { return !w.isHarmless(ctx, c, u) })
	}
	return w.index.set.Store.ReplaceUnfetched(ctx, w.index.id, records, nil)
}

// isHarmless reports whether the members of a record have now sent their versions, and no edit of its device is void.
func (w *Workspace) isHarmless(ctx context.Context, c *CatchUp, u store.Unfetched) bool {
	d := w.index
	if u.Doc != d.id {
		d = w.space.doc(u.Doc)
	}
	owes := func(member commit.Author) bool { return !c.hasVersionOf(member, u.Doc) }
	if d == nil || slices.ContainsFunc(u.From, owes) {
		return false
	}

	harmless, _ := stored.Query(ctx, d.stored, func(s *stored.State) bool { // a damaged document stays pending
		return s.Core.Locked() == 0 && !hasVoidEdits(s.Core, u.Device)
	})
	return harmless
}

func hasVoidEdits(core *crdt.Doc, device commit.Author) bool {
	return slices.ContainsFunc(inspect.Void(core), func(id commit.ID) bool {
		if author, _ := core.AuthorOf(id); author != device {
			return false
		}
		edits, err := inspect.Edits(core, id)
		return edits || err != nil
	})
}

// awaitsRole reports whether a writer's edits are still void from an earlier revocation, because the role that the
// workspace has given back has not reached the document. After the next revocation it never will.
func (d *Doc) awaitsRole(ctx context.Context, members roster.List) bool {
	awaits, _ := stored.Query(ctx, d.stored, func(s *stored.State) bool { // a damaged document gets no revocation
		return slices.ContainsFunc(members, func(m crdt.Device) bool {
			lacksRole := m.Role >= commit.Write && s.Core.Role(m.Card.Device) < commit.Write
			return lacksRole && hasVoidEdits(s.Core, m.Card.Device)
		})
	})
	return awaits
}
