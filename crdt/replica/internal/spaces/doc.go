package spaces

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/confirm"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recovery"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

var errNoIndex = fmt.Errorf("%w: this device lacks that workspace; join it, or copy the document: p2pnode doc fork --private", workspace.ErrHeld)

// Doc is a private document's part in a workspace, if it has any. It outlasts the document's eviction, and is safe for
// concurrent use. Nil stands for a document of version 1 in the methods that look for a workspace.
type Doc struct {
	id       commit.ID
	spaces   *Set
	set      *stored.Set
	station  *station.Station
	stored   *stored.Doc
	carrier  *carrier.Doc
	mesh     *meshsync.Doc
	members  *membersync.Doc
	supplier *membership.Supplier

	confirmation *confirm.Doc
	isExempt     func() bool // from that
	arriving     atomic.Bool
	owedTo       atomic.Pointer[commit.ID] // the page that awaits this twin's content: see MergeAgain

	// The following change while the document is locked.
	space      atomic.Pointer[space]          // nil for an unrelated document, and before the first load or resume
	settled    atomic.Pointer[workspace.Team] // the team whose members the document is known to have, or nil
	granted    atomic.Bool                    // this device has a role
	hasRepeats atomic.Bool                    // as of the last time that it was in memory
	amendments int
	end        uint64 // of the log, when it was last loaded or written
}

// NewDoc builds the sync of a private document, which its workspace confines. For onRemoval, see [membersync.New].
func (x *Set) NewDoc(c *carrier.Doc, onRemoval func(proof []block.Block)) *Doc {
	d := &Doc{id: c.Stored().ID(), spaces: x, set: x.set, station: x.station, stored: c.Stored(), carrier: c}
	d.members = membersync.New(c, x.mesh, d, onRemoval)
	d.mesh = d.members.Mesh()
	d.supplier = membership.NewSupplier(d.members)
	x.notePresence(d.id)
	return d
}

// ID returns the document's ID.
func (d *Doc) ID() commit.ID { return d.id }

// Stored returns the document.
func (d *Doc) Stored() *stored.Doc { return d.stored }

// Members returns its sync.
func (d *Doc) Members() *membersync.Doc { return d.members }

// Supplier returns the supplier of its keys.
func (d *Doc) Supplier() *membership.Supplier { return d.supplier }

// spaceState is the part of a loaded document that concerns its workspace.
type spaceState struct {
	kind    workspace.Kind
	noted   bool // NoteLog has seen the state
	begun   bool // it had its first commit then
	review  *workspace.Review
	listing *workspace.Listing
}

// related returns the workspace of which the document is the index or a part, or nil.
func (d *Doc) related() *Workspace {
	if d == nil {
		return nil
	}
	return d.space.Load().workspace()
}

// Indexed returns the workspace whose index the document is, or nil.
func (d *Doc) Indexed() *Workspace {
	if w := d.related(); w != nil && w.index == d {
		return w
	}
	return nil
}

// Workspace returns the workspace to which an opened document belongs, or nil.
func (d *Doc) Workspace() *Workspace {
	if w := d.related(); w != nil && w.index != d {
		return w
	}
	return nil
}

// Shuns reports whether the document belongs to a workspace of which a device is no member.
func (d *Doc) Shuns(device commit.Author) bool {
	w := d.Workspace()
	return w != nil && !w.space.admits(device)
}

// NoteLog hears of a state that was just loaded or written, before any peer does. The document is locked.
func (d *Doc) NoteLog(s *stored.State, amended bool) {
	in := inSpace(s)
	loaded := !in.noted
	if loaded {
		s.Core.Hold(func() error { return d.refusal(s) })
	}
	wasEmpty := !loaded && !in.begun
	in.noted = true
	in.begun = s.Core.AmendmentCount() > 0
	d.hasRepeats.Store(inspect.HasRepeats(s.Core))

	if amended {
		var key workspace.Key
		in.kind, key = workspace.Of(s.Core)
		if in.kind == workspace.Index {
			s.Reserved = workspace.Keys()
		}
		if n := s.Core.AmendmentCount(); n != d.amendments {
			d.noteAmendments(s, key)
			d.amendments = n
		}
		d.reviewConfirmation(s)
	}

	// A log that another history has replaced comes without a change that would tell the difference.
	replaced := loaded && d.end > 0 && d.end != s.Tip.End
	d.end = s.Tip.End
	sp := d.space.Load()
	if sp == nil {
		return
	}
	if replaced || wasEmpty {
		sp.announce(d.id)
	}
	if replaced {
		d.spaces.revisitAll(sp)
		d.noteReplaced()
	}
	if replaced && in.kind == workspace.Index { // the commits that it has skipped may have touched any entry
		sp.toRecount.addAll()
	}
}

// NoteWritten follows NoteLog after a write. The document is locked.
func (d *Doc) NoteWritten(c *stored.Change) {
	sp := d.space.Load()
	if sp == nil || len(c.Own)+len(c.Report.Applied) == 0 {
		return
	}
	if inSpace(c.State).kind == workspace.Index {
		d.noteEntries(sp, c)
	} else if !d.isSettled(sp.team.Load()) { // an amendment may have waited for a key among these commits
		d.spaces.revisit(sp, d.id)
	}
	if w := d.Workspace(); w != nil {
		w.feed.NoteWritten(d.id)
	}
	if sp.isWatched() && changesContent(c) {
		sp.announce(d.id)
	}
}

// noteEntries brings the listing of an index up to date, and has the passes look at the entries that have changed.
func (d *Doc) noteEntries(sp *space, c *stored.Change) {
	touched := workspace.Touched{All: len(c.Report.Void)+len(c.Report.Restored) > 0}
	for _, b := range slices.Concat(c.Own, c.Report.Applied) {
		touched.Add(c.State.Core, b)
	}
	sp.toRecount.add(touched.Trash...) // ahead of the listing: see Workspace.count
	if l := inSpace(c.State).listing; l != nil {
		l.Update(c.State.Core, touched)
	}
	d.Indexed().noteTouched(inSpace(c.State).listing, touched)

	if touched.All || len(touched.Trash) > 0 {
		notify.Send(d.spaces.expire)
	}
	if touched.All {
		d.spaces.revisitAll(sp)
	} else {
		d.spaces.revisit(sp, slices.Concat(touched.Docs, touched.Trash)...)
	}
}

// changesContent reports whether a change adds, voids or restores an edit, unlike amendments, keys and votes.
func changesContent(c *stored.Change) bool {
	ids := slices.Concat(c.Report.Void, c.Report.Restored)
	void := make(map[commit.ID]bool)
	for _, id := range inspect.Void(c.State.Core) {
		void[id] = true
	}
	for _, b := range slices.Concat(c.Own, c.Report.Applied) {
		if id, _ := commit.IDOf(b.Cid()); !void[id] {
			ids = append(ids, id)
		}
	}

	return slices.ContainsFunc(ids, func(id commit.ID) bool {
		edits, err := inspect.Edits(c.State.Core, id)
		return edits || err != nil // a notice too many is better than one too few
	})
}

func (d *Doc) noteAmendments(s *stored.State, key workspace.Key) {
	switch inSpace(s).kind {
	case workspace.Index:
		d.noteTeam(workspace.TeamOf(s.Core), key)
	case workspace.Document:
		d.granted.Store(s.Core.Role(d.set.Author) > commit.None)
		d.settled.Store(nil)
		sp := d.join(key)
		if d.amendments > 0 { // it is not just being loaded
			sp.prolong()
		}
		d.spaces.revisit(sp, d.id)
		if team := sp.team.Load(); team != nil && team.Fate(d.id) != workspace.Unnoticed {
			notify.Send(d.spaces.expire)
		}
	}
}

// join makes the document a page of a space, which then restricts its sync. The caller holds its turn.
func (d *Doc) join(key workspace.Key) *space {
	sp := d.spaces.enter(key, func(sp *space) { sp.docs[d.id] = d })
	if d.space.Swap(sp) == nil {
		d.mesh.Restrict(sp.admits)
	}
	return sp
}

// resume has a page that was settled before the start join its workspace, without loading it.
func (d *Doc) resume(ctx context.Context, w *Workspace) error {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer turn.End()
	if d.space.Load() == nil { // or a load has been faster
		d.granted.Store(w.me().Role > commit.None)
		d.hasRepeats.Store(!d.mesh.IsUndisputed())
		d.settled.Store(w.Team())
		d.join(w.space.key)
	}
	return nil
}

// noteTeam publishes the new members of an index. When it returns, no document serves a removed device any more.
func (d *Doc) noteTeam(team *workspace.Team, key workspace.Key) {
	sp := d.spaces.enter(key, func(sp *space) {
		sp.team.Store(team)
		sp.handle.Store(sp.newWorkspace(d))
		switch by, revokes := team.LastChange(); {
		case by != d.set.Author:
			sp.due = deferredTime()
		case revokes:
			sp.due = time.Time{}
		default:
			sp.due = time.Now().Add(headStart)
		}
	})
	for _, doc := range sp.all() {
		doc.mesh.Restrict(sp.admits)
		d.set.Store.NoteMembers(doc.id)
	}
	d.spaces.revisitAll(sp)
	notify.Send(d.spaces.expire)
	notify.Send(d.spaces.dismiss)
	sp.workspace().feed.NoteAllListed()
	sp.announce(d.id)

	if d.space.Swap(sp) == nil {
		d.set.Spawn(func() {
			if err := d.set.Store.SetWorkspace(context.Background(), d.id); err != nil {
				d.set.Log.Info("record workspace", "doc", d.id, "err", err)
			}
		})
	}
}

// hold returns why the document must neither be edited nor hand out keys now, or nil. mu is held.
func (d *Doc) hold(s *stored.State) error {
	kind := inSpace(s).kind
	if !inSpace(s).begun { // its first commits are being applied
		kind, _ = workspace.Of(s.Core)
	}
	if kind != workspace.Document {
		return nil
	}
	w := d.Workspace()
	if w == nil {
		return errNoIndex
	}
	return reviewBy(s, w.Team()).Hold(d.set.Author)
}

func reviewBy(s *stored.State, team *workspace.Team) *workspace.Review {
	if !inSpace(s).review.IsOf(team, s.Core) {
		inSpace(s).review = team.Review(s.Core)
	}
	return inSpace(s).review
}

// WhenReleased runs an edit. If the document is held, it fetches or makes the amendments that it lacks, as far as that is
// possible at once, and runs the edit again.
func WhenReleased[T any](ctx context.Context, d *Doc, edit func() (T, error)) (T, error) {
	v, err := edit()
	if errors.Is(err, confirm.ErrUnconfirmed) {
		d.Confirmation().AskMembers(ctx)
		v, err = edit()
	}
	if !errors.Is(err, workspace.ErrHeld) || d == nil {
		return v, err
	}
	if held := d.stored.Use(ctx, d.hold); held == nil { // it was released meanwhile
		return edit()
	}

	d.spaces.findIndexes(ctx)
	w := d.Workspace()
	if w == nil {
		return v, err
	}
	w.index.members.PullBriefly(ctx)
	d.members.PullBriefly(ctx)
	w.TendNow(ctx, d)
	return edit()
}

// TendFor amends the document ahead of the others, since a member of its workspace is asking for it.
func (d *Doc) TendFor(ctx context.Context, client commit.Author) {
	w := d.Workspace()
	if w == nil || !w.space.admits(client) {
		return
	}
	if w.space.deferral() == 0 || !d.mesh.Circle().Has(client) {
		w.TendNow(ctx, d)
	}
}

// inSpace returns the part of a loaded document that concerns its workspace.
func inSpace(s *stored.State) *spaceState {
	if s.Cache == nil {
		s.Cache = new(spaceState)
	}
	return s.Cache.(*spaceState)
}

// AnnounceRemoval tells the watchers of an index that this device was removed from it.
func (d *Doc) AnnounceRemoval() {
	if w := d.Indexed(); w != nil {
		w.space.announce(d.id)
	}
}

// HasRemoved reports whether a member has proven this device's removal from the document's workspace.
func (d *Doc) HasRemoved() bool {
	w := d.Workspace()
	return w != nil && w.index.stored.CheckRemoved() != nil
}

// Recovery returns the document as its recovery key acts on it.
func (d *Doc) Recovery() *recovery.Doc { return recovery.Of(d.members, d.hold) }

// IsPage reports whether a loaded document belongs to a workspace, be its index here or not.
func (d *Doc) IsPage() bool { return d.space.Load() != nil && d.Indexed() == nil }

// HasDocs reports whether the document is the index of a workspace with documents on this device. A damaged index has
// none, so that it can be forgotten and joined again.
func (d *Doc) HasDocs(ctx context.Context) bool {
	w := d.Indexed()
	if w == nil {
		return false
	}
	l, err := w.listing(ctx)
	return err == nil && len(w.Present(ctx, l)) > 0
}

// FindWorkspace is Workspace for a document that may not have been loaded yet. It loads only a compacted one.
func (d *Doc) FindWorkspace(ctx context.Context) *Workspace {
	if d == nil || len(d.spaces.joined()) == 0 || d.related() != nil {
		return d.Workspace()
	}
	first, err := d.set.Store.Block(ctx, d.id)
	if err != nil {
		_ = d.stored.Touch(ctx) // a damaged document has reported itself
		return d.Workspace()
	}
	return d.spaces.Named(d.id, first)
}
