package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// UnfetchedError means that a removal or demotion was made, but without all work that online members have. A call that
// has no field for [Removal.Unfetched] returns it together with its result.
type UnfetchedError struct{ Docs []WorkspaceDoc }

func (e *UnfetchedError) Error() string {
	return "the change of members is made, but the member's last edits may be void: an online device did not send its version of " + namesOf(e.Docs)
}

func namesOf(docs []WorkspaceDoc) string {
	var names []string
	for _, d := range docs {
		names = append(names, cmp.Or(d.Name, d.ID.String()))
	}
	return strings.Join(names, ", ")
}

// unfetchedError returns nil for no documents.
func unfetchedError(docs []WorkspaceDoc) error {
	if len(docs) == 0 {
		return nil
	}
	return &UnfetchedError{docs}
}

// departure is a removal or demotion that is about to be made.
type departure struct {
	who       commit.Author
	oneDevice bool
	cut       []commit.ID // see RemoveOptions
	demotion  bool        // the devices stay members, and can be asked for their attachments later
}

// leaving returns the members that lose their roles.
func (x departure) leaving(core *crdt.Doc) roster.List {
	target, err := roster.Target(core, x.who, x.oneDevice)
	if err != nil { // the revocation reports it
		return nil
	}
	return roster.Of(core).Named(target)
}

// atStake is leaving, but returns none if the author cannot revoke them, or if they were never able to write.
func (x departure) atStake(core *crdt.Doc, author commit.Author) roster.List {
	leaving := x.leaving(core)
	grants := roster.Everyone(core).Filter(func(m crdt.Device) bool { return leaving.Has(m.Card.Device) })
	if grants.Highest() < commit.Write || core.Role(author) <= max(leaving.Highest(), commit.Write) {
		return nil
	}
	return leaving
}

// shortfall is what the preparation of a departure has not achieved: see the fields of Removal.
type shortfall struct {
	unsynced  bool
	unfetched []WorkspaceDoc
}

// prepareDeparture is Replica.prepareDeparture for one document of any kind.
func (d *Doc) prepareDeparture(ctx context.Context, x departure) (short shortfall, err error) {
	err = d.stored.WhileOpen(ctx, func(ctx context.Context) (err error) {
		p, ok := d.asPrivate()
		if !ok || d.findWorkspace(ctx) != nil { // the revocation is refused
			return nil
		}
		short, err = d.replica.prepareDeparture(ctx, x, p)
		return err
	})
	if err != nil {
		return short, fmt.Errorf("fetch the work of %s in %s: no role was changed: %w", x.who, d.id, err)
	}
	return short, nil
}

// prepareDeparture fetches the work of the leaving devices in some single documents or indexes, and in the documents of
// those workspaces. A revocation voids the commits that it has not seen, and nobody asks a removed device for anything.
func (r *Replica) prepareDeparture(ctx context.Context, x departure, roots ...*privateDoc) (short shortfall, _ error) {
	c := r.newCatchUp(absentToo)
	defer c.End()
	c.leaving = x.leaving
	if err := c.fetchRoots(ctx, roots...); err != nil {
		return short, err
	}
	short.unsynced = slices.ContainsFunc(roots, c.isUnsynced)

	// Only now are the roles and the lists of documents up to date.
	affected := make(map[*privateDoc]roster.List)
	for _, d := range roots {
		leaving, _ := stored.Query(ctx, &d.stored, func(s *stored.State) roster.List { return x.atStake(s.Core, r.author) }) // the revocation reports any error
		if len(leaving) == 0 {
			continue
		}
		affected[d] = leaving
		if w := d.indexed(); w != nil {
			unfetched, err := c.fetchDocs(ctx, w)
			if err != nil {
				return short, err
			}
			short.unfetched = append(short.unfetched, unfetched...)
		}
	}

	salvaging, cancel := catchup.Within(ctx, salvageTime)
	defer cancel()
	for d, leaving := range affected {
		if !x.demotion {
			d.salvage(salvaging, leaving)
		}
		if c.Unfetched(d.id) || d.locksWorkOf(ctx, leaving) {
			short.unfetched = append(short.unfetched, WorkspaceDoc{d.id, d.name})
		}
		if w := d.indexed(); w != nil {
			locked, err := w.keepWork(ctx, leaving)
			if err != nil {
				return short, err
			}
			short.unfetched = append(short.unfetched, locked...)
		}
	}

	short.unfetched = slices.Compact(slices.SortedFunc(slices.Values(short.unfetched), WorkspaceDoc.compare))
	for _, d := range short.unfetched {
		r.log.Warn("a removal or demotion may void edits that an online device has not sent", "doc", d.ID, "member", x.who)
	}
	return short, ctx.Err()
}

// locksWorkOf reports whether commits of these devices wait for a key. A revocation cannot follow those, and so voids them.
func (d *privateDoc) locksWorkOf(ctx context.Context, devices roster.List) bool {
	locks, _ := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return workspace.LocksWork(s.Core, devices) }) // a damaged document gets no revocation
	return locks
}

// keepWork enters the last commits of the leaving devices in the index, so that a manager with an older copy does not void
// them. It returns the documents in which later ones wait for a key.
func (w *Workspace) keepWork(ctx context.Context, leaving roster.List) (locked []WorkspaceDoc, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	var work []workspace.Work
	for _, d := range w.present(ctx, l) {
		more, _ := stored.Query(ctx, &d.stored, func(s *stored.State) []workspace.Work { return workspace.WorkOf(s.Core, leaving) })
		work = append(work, more...) // a damaged document has none
		if d.locksWorkOf(ctx, leaving) {
			locked = append(locked, entryOf(l, d.id))
		}
	}

	err = w.editIndex(ctx, func(tx *crdt.Tx) { l.Keep(tx, leaving, work) })
	switch {
	case errors.Is(err, crdt.ErrRole): // the revocation reports it, and those in other roots must go on
	case errors.Is(err, crdt.ErrLocked), errors.Is(err, crdt.ErrFull): // the member can cause these, and must not stay by them
		w.index.replica.log.Warn("record the last edits of a member who leaves a workspace", "doc", w.index.id, "err", err)
	case err != nil:
		return nil, err
	}
	return locked, nil
}
