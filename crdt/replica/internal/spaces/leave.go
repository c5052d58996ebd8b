package spaces

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

var errAwaitsWork = errors.New("a member has asked to leave, and its last edits have yet to arrive")

// InTrash returns the deleted documents on this device that no manager has declared expired, and the spared ones.
func (w *Workspace) InTrash(ctx context.Context, l *workspace.Listing) []*Doc {
	return slices.DeleteFunc(w.Present(ctx, l), func(d *Doc) bool {
		if d.IsArriving() || w.isInUse(l, d.id) {
			return true
		}
		return w.Team().Fate(d.id).EndsKeeping() && !w.hasUnseenWork(ctx, d.id)
	})
}

// OwnedBy returns those of some documents in which one of the devices is an owner.
func OwnedBy(ctx context.Context, docs []*Doc, devices roster.List) (owned []*Doc, _ error) {
	for _, d := range docs {
		owns, err := stored.Query(ctx, d.stored, func(s *stored.State) bool {
			return slices.ContainsFunc(devices, func(m crdt.Device) bool { return s.Core.Role(m.Card.Device) == commit.Owner })
		})
		if err != nil {
			return nil, err
		}
		if owns {
			owned = append(owned, d)
		}
	}
	return owned, nil
}

// AskToLeave enters this device's last commits in some documents in the index, and then its request to be removed. The device
// will be gone when a manager acts, so only those entries tell the manager what to wait for. A reader alone may have the
// commits, and would not repeat them.
func (w *Workspace) AskToLeave(ctx context.Context, l *workspace.Listing, docs []*Doc) error {
	me := w.index.set.Author
	var work []workspace.Work
	for _, d := range docs {
		more, err := stored.Query(ctx, d.stored, func(s *stored.State) []workspace.Work { return workspace.WorkOf(s.Core, me) })
		if err != nil {
			return err
		}
		work = append(work, more...)
	}
	if err := w.EditIndex(ctx, func(tx *crdt.Tx) { l.Keep(tx, me, work) }); err != nil {
		return err
	}

	team := w.Team()
	if team.HasAsked(w.index.set.Author) {
		return nil
	}
	_, err := membership.Change(ctx, w.index.stored, func(m *membership.Amending) error { return m.Amend(team.AskToLeave(m.Device)) })
	return err
}

// leavePass removes the members that have asked for it, as far as this device's role allows.
func (w *Workspace) leavePass(ctx context.Context) error {
	var failed error
	for _, request := range w.Team().RequestsFor(w.index.set.Author) {
		failed = errors.Join(failed, w.fulfil(ctx, request))
	}
	return failed
}

func (w *Workspace) fulfil(ctx context.Context, request workspace.Request) error {
	if w.space.deferral() > 0 { // each manager waits for another time, so one removal is usually enough
		return errDeferred
	}
	if w.isCutOff() || !w.hasWorkOf(ctx, request.Device) {
		return errAwaitsWork
	}
	if !w.Team().HasAsked(request.Device) { // it was invited again, or another request of its person has just been fulfilled
		return nil
	}
	w.index.set.Log.Info("remove a member who has asked to leave", "workspace", w.index.id, "member", request.Device)
	return w.index.spaces.docs.Dismiss(ctx, w, request)
}

// hasWorkOf reports whether all commits are here that the index names as a device's last ones.
func (w *Workspace) hasWorkOf(ctx context.Context, device commit.Author) bool {
	l, err := w.listing(ctx)
	if err != nil || w.checkReadable(ctx) != nil {
		return false
	}
	dropped := func(doc, id commit.ID) bool {
		has, _ := w.index.set.Dropped.Has(ctx, doc, []commit.ID{id}) // after an error the request waits
		return has
	}
	lacks := func(id commit.ID) bool {
		if w.isGone(ctx, l, id) {
			return false
		}
		d := w.local(ctx, id)
		if d == nil {
			return l.Has(id) && !w.space.isForeign(id)
		}
		has, _ := stored.Query(ctx, d.stored, func(s *stored.State) bool { return l.HasKept(s.Core, device, dropped) }) // a damaged one lacks them
		return !has
	}
	return !slices.ContainsFunc(l.KeptDocs(device), lacks)
}

// Inherit has the recovery key make this member an owner of the index, so that it can then remove the given one.
func (w *Workspace) Inherit(ctx context.Context, key ed25519.PrivateKey, owner commit.Author) error {
	return w.Call(ctx, "take over", func(ctx context.Context, _ *workspace.Listing) error {
		if err := w.checkOwnKey(key); err != nil {
			return err
		}
		w.index.members.SyncBriefly(ctx) // this device may have been removed
		if err := w.checkHeir(ctx, owner); err != nil || w.me().Role == commit.Owner {
			return err
		}

		grant := crdt.Amendment{Grants: []commit.Grant{{Card: w.me().Card, Role: commit.Owner}}}
		return w.index.Recovery().CommitAs(ctx, key, func(m *membership.Amending) error { return cmp.Or(m.Amend(grant), m.Supply()) })
	})
}

// checkHeir refuses a takeover that would make this device an owner and then fail to remove the other.
func (w *Workspace) checkHeir(ctx context.Context, owner commit.Author) error {
	if err := w.index.stored.CheckRemoved(); err != nil {
		return err
	}
	me := w.me()
	if me.Role == commit.None || me.Keeper {
		return fmt.Errorf("only a member takes a workspace over; any other device must recover it: %w", crdt.ErrRole)
	}

	return w.index.stored.Use(ctx, func(s *stored.State) error {
		target, err := roster.Target(s.Core, owner, false)
		if err != nil {
			return err
		}
		leaving := roster.Of(s.Core).Named(target)
		isRepeated := len(leaving) == 0 && me.Role == commit.Owner
		switch {
		case leaving.Has(me.Card.Device):
			return fmt.Errorf("%s is this device's own person; the member who takes over must make this call: %w", owner, crdt.ErrRole)
		case leaving.Highest() != commit.Owner && !isRepeated:
			return fmt.Errorf("%s is no owner: %w", owner, crdt.ErrMember)
		}
		return nil
	})
}
