package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

var errNoIndex = fmt.Errorf("%w: this device lacks that workspace; join it, or copy the document: p2pnode doc fork --private", ErrHeld)

// place is a private document's part in a workspace. It outlasts the document's eviction, and changes under its mu.
type place struct {
	space      atomic.Pointer[space]          // nil for an unrelated document, and before the first load
	settled    atomic.Pointer[workspace.Team] // the team whose members the document is known to have, or nil
	granted    atomic.Bool                    // this device has a role
	amendments int
}

// spaceState is the part of a loaded document that concerns its workspace.
type spaceState struct {
	kind    workspace.Kind
	noted   bool   // notePlace has seen the state
	end     uint64 // of the log at that time
	begun   bool   // it had its first commit then
	review  *workspace.Review
	listing *workspace.Listing
}

// related returns the workspace of which the document is the index or a part, or nil.
func (d *Doc) related() *Workspace {
	if p, ok := d.asPrivate(); ok {
		return p.place.space.Load().workspace()
	}
	return nil
}

// indexed returns the workspace whose index the document is, or nil.
func (d *Doc) indexed() *Workspace {
	if w := d.related(); w != nil && w.index.Doc == d {
		return w
	}
	return nil
}

// Workspace returns the workspace to which an opened document belongs, or nil. An index has none.
func (d *Doc) Workspace() *Workspace {
	if w := d.related(); w != nil && w.index.Doc != d {
		return w
	}
	return nil
}

// Shuns reports whether the document belongs to a workspace of which a device is no member. Such a device gets nothing
// of the document, even while [Doc.Devices] still lists it. Call Devices first.
func (d *Doc) Shuns(device commit.Author) bool {
	w := d.Workspace()
	return w != nil && !w.space.admits(device)
}

// notePlace hears of a state that was just loaded or written, before any peer does. mu is held.
func (d *privateDoc) notePlace(s *stored.State, amended bool) {
	in := inSpace(s)
	in.begun = s.Core.AmendmentCount() > 0
	grown := in.noted && in.end != s.Tip.End
	if !in.noted {
		s.Core.Hold(func() error { return d.hold(s) })
	}
	in.noted, in.end = true, s.Tip.End

	if amended {
		var key workspace.Key
		in.kind, key = workspace.Of(s.Core)
		if in.kind == workspace.Index {
			s.Reserved = workspace.Keys()
		}
		if n := s.Core.AmendmentCount(); n != d.place.amendments {
			d.noteAmendments(s, key)
			d.place.amendments = n
		}
	}

	sp := d.place.space.Load()
	if sp == nil || !grown {
		return
	}
	sp.announce(d.id)
	if in.kind == workspace.Index {
		in.listing = nil
		d.replica.spaces.wake()
	} else if d.place.settled.Load() != sp.team.Load() { // a revocation may have waited for these commits
		notify.Send(d.replica.spaces.tend)
	}
}

func (d *privateDoc) noteAmendments(s *stored.State, key workspace.Key) {
	r := d.replica
	switch inSpace(s).kind {
	case workspace.Index:
		d.noteTeam(workspace.TeamOf(s.Core), key)
	case workspace.Document:
		d.place.granted.Store(s.Core.Role(r.author) > commit.None)
		d.place.settled.Store(nil)
		sp := r.spaces.enter(key, func(sp *space) { sp.docs[d.id] = d })
		if d.place.space.Swap(sp) == nil {
			d.mesh.Restrict(sp.admits)
		} else {
			sp.prolong()
		}
		r.spaces.wake()
	}
}

// noteTeam publishes the new members of an index. When it returns, no document serves a removed device any more.
func (d *privateDoc) noteTeam(team *workspace.Team, key workspace.Key) {
	r := d.replica
	sp := r.spaces.enter(key, func(sp *space) {
		sp.team.Store(team)
		sp.handle.Store(&Workspace{d, sp})
		switch by, revokes := team.LastChange(); {
		case by != r.author:
			sp.due = deferredTime()
		case revokes:
			sp.due = time.Time{}
		default:
			sp.due = time.Now().Add(headStart)
		}
	})
	for _, doc := range sp.all() {
		doc.mesh.Restrict(sp.admits)
		r.store.NoteMembers(doc.id)
	}
	r.spaces.wake()

	if d.place.space.Swap(sp) == nil {
		r.set.Spawn(func() {
			if err := r.store.SetWorkspace(context.Background(), d.id); err != nil {
				r.log.Info("record workspace", "doc", d.id, "err", err)
			}
		})
	}
}

// hold returns why the document must neither be edited nor hand out keys now, or nil. mu is held.
func (d *privateDoc) hold(s *stored.State) error {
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
	return reviewBy(s, w.space.team.Load()).Hold(d.replica.author)
}

func reviewBy(s *stored.State, team *workspace.Team) *workspace.Review {
	if !inSpace(s).review.IsOf(team, s.Core) {
		inSpace(s).review = team.Review(s.Core)
	}
	return inSpace(s).review
}

// whenReleased runs an edit. If the document is held, it fetches or makes the amendments that it lacks, as far as that is
// possible at once, and runs the edit again.
func whenReleased[T any](ctx context.Context, d *Doc, edit func() (T, error)) (T, error) {
	v, err := edit()
	p, _ := d.asPrivate()
	if !errors.Is(err, ErrHeld) || p == nil {
		return v, err
	}
	if held := d.stored.Use(ctx, p.hold); held == nil { // it was released meanwhile
		return edit()
	}

	d.replica.findIndexes(ctx)
	w := d.Workspace()
	if w == nil {
		return v, err
	}
	w.index.members.PullBriefly(ctx)
	p.members.PullBriefly(ctx)
	w.tendNow(ctx, p)
	return edit()
}

// TendFor amends the document ahead of the others, since a member of its workspace is asking for it.
func (d *privateDoc) TendFor(ctx context.Context, client commit.Author) {
	w := d.Workspace()
	if w == nil || !w.space.admits(client) {
		return
	}
	if w.space.deferral() == 0 || !d.mesh.Circle().Has(client) {
		w.tendNow(ctx, d)
	}
}

// keepEntry precedes the wait for a keeper. Members find a document of a workspace only by its entry in the index, and
// the keeper accepts it for the index's sake.
func (d *Doc) keepEntry(ctx context.Context) error {
	err := d.stored.Touch(ctx)
	w := d.Workspace()
	if err != nil || w == nil {
		return err
	}
	p, _ := d.asPrivate()
	w.tendNow(ctx, p) // the keeper may be new
	return w.index.WaitKept(ctx)
}

// Sponsor returns the index of the workspace to which a document belongs, if the asker writes in that workspace.
func (v view[D]) Sponsor(doc commit.ID, first block.Block, asker commit.Author) (index commit.ID, ok bool) {
	kind, key := workspace.OfFirst(doc, first)
	for _, w := range v.r.spaces.joined() {
		if kind == workspace.Document && w.space.key == key && w.space.team.Load().Role(asker) >= commit.Write {
			return w.index.id, true
		}
	}
	return index, false
}

// inSpace returns the part of a loaded document that concerns its workspace.
func inSpace(s *stored.State) *spaceState {
	if s.Cache == nil {
		s.Cache = new(spaceState)
	}
	return s.Cache.(*spaceState)
}

// announceRemoval tells the watchers of an index that this device was removed from it.
func (d *privateDoc) announceRemoval() {
	if w := d.indexed(); w != nil {
		w.space.announce(d.id)
	}
}

// HasRemoved reports whether a member has proven this device's removal from the document's workspace.
func (d *privateDoc) HasRemoved() bool {
	w := d.Workspace()
	return w != nil && w.index.stored.CheckRemoved() != nil
}
