package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// tendsMax is how many documents are amended at once, so that their writes share the disk's syncs.
const tendsMax = 16

// Need is what a document lacks to have the members of its workspace.
type Need string

// The needs.
const (
	NeedFetch   Need = "fetch"                     // the document is not on this device, or is damaged
	NeedIndex        = Need(workspace.NeedIndex)   // this device lacks a change of members that the document has
	NeedManager      = Need(workspace.NeedManager) // a manager must amend it, and have the removed member's last edits
	NeedOwner        = Need(workspace.NeedOwner)   // the same for an owner
	NeedKey          = Need(workspace.NeedKey)     // a removed or demoted member owns it: see SettleOptions.Key
	NeedCopy    Need = "copy"                      // its entry is void, and this device may not list it: fork it, and forget it
	NeedWork    Need = "work"                      // it is among Removal.Unfetched; only Remove reports that
)

// PendingDoc is a document whose members may differ from those of its workspace.
type PendingDoc struct {
	WorkspaceDoc
	Need Need
}

// Pending returns the documents that a change of members has not reached on this device, sorted. A removal is complete
// when there are none. A document that an absent member has created may add to them later.
func (w *Workspace) Pending(ctx context.Context) (list []PendingDoc, err error) {
	err = w.call(ctx, "check", func(ctx context.Context, l *workspace.Listing) error {
		me, _ := w.space.team.Load().Members.Find(w.index.replica.author)
		isReader := me.Role == commit.Read && !me.Keeper
		for _, d := range w.present(ctx, l) {
			need, _, err := w.inspect(ctx, d, w.actor(ctx, l))
			if err != nil {
				need = NeedFetch
			}
			if need == NeedKey && isReader && !l.Has(d.id) { // no owner will hear of it
				need = NeedCopy
			}
			if need != "" {
				list = append(list, PendingDoc{entryOf(l, d.id), need})
			}
		}
		for id := range l.Names {
			if w.space.doc(id) == nil && !w.space.isForeign(id) {
				list = append(list, PendingDoc{entryOf(l, id), NeedFetch})
			}
		}
		return cmp.Or(ctx.Err(), w.index.stored.CheckRemoved())
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b PendingDoc) int { return a.compare(b.WorkspaceDoc) })
	return list, nil
}

// VoidRemovals returns the members that this device has removed or demoted in vain, as when another manager has promoted
// one at the same time. They have their roles in all documents, and read on, until a higher role removes them.
func (w *Workspace) VoidRemovals(ctx context.Context) (members []crdt.Device, err error) {
	err = w.call(ctx, "check", func(context.Context, *workspace.Listing) error {
		members = w.space.team.Load().VoidRemovals(w.index.replica.author)
		return nil
	})
	return members, err
}

// SettleOptions configure [Workspace.Settle].
type SettleOptions struct {
	// Key, if not nil, is the workspace's recovery key. It takes documents from their removed or demoted creators, and
	// is not stored. Only an owner can use it.
	Key *RecoveryKey
	// Force gives up on commits that will never arrive. It voids those edits of a removed member that only the remover
	// has. With Key it also ends [NeedIndex], and then undoes any removal that this device has not heard of.
	Force bool
}

// Settle catches up with the connected members, gives all documents the members of the workspace as far as this device
// can, and returns [Workspace.Pending]. Run does the same in the background, but has no recovery key.
//
// It waits for the members as [Doc.Remove] does, and adds [NeedFetch] for a document whose version has not arrived.
func (w *Workspace) Settle(ctx context.Context, o SettleOptions) ([]PendingDoc, error) {
	how := reportedOnly
	if o.Key != nil { // after a recovery, no member's copies name this device
		how = unreportedToo
	}
	unfetched, err := w.settle(ctx, o, how)
	if err != nil {
		return nil, err
	}
	return w.pendingWith(ctx, unfetched, NeedFetch)
}

func (w *Workspace) settle(ctx context.Context, o SettleOptions, how depth) (unfetched []WorkspaceDoc, err error) {
	err = w.call(ctx, "settle", func(ctx context.Context, _ *workspace.Listing) (err error) {
		if err := w.checkKey(o.Key); err != nil {
			return err
		}
		c := w.index.replica.newCatchUp(how)
		defer c.End()
		if o.Key != nil {
			c.signer = o.Key.signing()
		}

		if err := c.fetchRoots(ctx, w.index); err != nil {
			return err
		}
		if unfetched, err = c.fetchDocs(ctx, w); err != nil {
			return err
		}
		if c.Unfetched(w.index.id) {
			unfetched = append(unfetched, WorkspaceDoc{w.index.id, w.index.name})
		}
		return w.tendAll(ctx, o)
	})
	return unfetched, err
}

// pendingWith returns Pending with further documents that have one need.
func (w *Workspace) pendingWith(ctx context.Context, docs []WorkspaceDoc, need Need) ([]PendingDoc, error) {
	list, err := w.Pending(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		list = append(list, PendingDoc{d, need})
	}
	slices.SortStableFunc(list, func(a, b PendingDoc) int { return a.compare(b.WorkspaceDoc) })
	return slices.Compact(list), nil
}

// WorkspaceRemoveOptions are the terms of [Workspace.Remove].
type WorkspaceRemoveOptions struct {
	Device bool         // as in RemoveOptions
	Key    *RecoveryKey // as in SettleOptions
}

// Remove is [Doc.Remove] for the index and all documents. It returns [Workspace.Pending] too: those documents take no
// edits on a device that knows of the removal. Once the index has the removal, an error or a crash does not undo it, and
// Run, Settle or another Remove completes it. The documents of [Removal.Unfetched] are added with [NeedWork].
func (w *Workspace) Remove(ctx context.Context, who commit.Author, o WorkspaceRemoveOptions) (removal Removal, _ []PendingDoc, err error) {
	err = w.call(ctx, "remove a member from", func(ctx context.Context, _ *workspace.Listing) (err error) {
		if err := w.checkKey(o.Key); err != nil {
			return err
		}
		removal, err = w.index.Remove(ctx, who, RemoveOptions{Device: o.Device})
		if err != nil && !errors.Is(err, membership.ErrRemovedBefore) {
			return err
		}
		if err := w.tendAll(ctx, SettleOptions{Key: o.Key}); err != nil {
			return fmt.Errorf("the removal has not reached all documents; settle the workspace: %w", err)
		}
		for _, d := range w.space.all() {
			removal.Missing = append(removal.Missing, d.orphans(ctx, w.space.team.Load().Members)...)
		}
		return nil
	})
	if err != nil {
		return removal, nil, err
	}
	pending, err := w.pendingWith(ctx, removal.Unfetched, NeedWork)
	return removal, pending, err
}

func (w *Workspace) checkKey(key *RecoveryKey) error {
	switch team := w.space.team.Load(); {
	case key == nil:
	case key.Card().Device != team.Recovery.Device:
		return fmt.Errorf("%w: it belongs to another workspace", ErrRecoveryKey)
	case team.Role(w.index.replica.author) < commit.Owner:
		return fmt.Errorf("only an owner's device uses the recovery key; to replace a lost one, recover the workspace: %w", crdt.ErrRole)
	}
	return nil
}

// checkCut refuses a cut in an index, which would leave the member's work in all documents valid.
func (d *Doc) checkCut(ctx context.Context, o RemoveOptions) error {
	if len(o.Cut) > 0 && d.stored.Touch(ctx) == nil && d.IsWorkspace() {
		return fmt.Errorf("remove a member from %s: a workspace has no cut, since each document has its own history: %w", d.id, crdt.ErrVersion)
	}
	return nil
}

// actor returns this device without the recovery key.
func (w *Workspace) actor(ctx context.Context, l *workspace.Listing) workspace.Actor {
	r := w.index.replica
	dropped := func(doc, id commit.ID) bool {
		has, _ := r.set.Dropped.Has(ctx, doc, []commit.ID{id}) // after an error the document stays pending
		return has
	}
	return workspace.Actor{Device: r.author, Signer: r.author, Listing: l, Dropped: dropped}
}

// inspect returns what a document needs, and whether the actor has an amendment for it. It loads no settled document.
func (w *Workspace) inspect(ctx context.Context, d *privateDoc, by workspace.Actor) (need Need, amends bool, err error) {
	if d.place.settled.Load() == w.space.team.Load() {
		return "", false, nil
	}
	turn, err := d.stored.TakeTurn(ctx) // only amendments on disk complete a removal
	if err != nil {
		return "", false, err
	}
	defer turn.End()
	err = turn.Use(ctx, func(s *stored.State) error {
		team := w.space.team.Load()
		review := reviewBy(s, team)
		need = Need(review.Need())
		_, amends = review.Next(s.Core, by)
		if need == "" && !amends {
			d.place.settled.Store(team)
		}
		d.supplier.SupplySoon(s) // the team's change may have ended a hold
		return nil
	})
	return need, amends, err
}

// tend gives a document the members of the workspace, as far as this device and the options can. It starts no epoch:
// the next edit does, and most documents get none before the next change.
func (w *Workspace) tend(ctx context.Context, d *privateDoc, o SettleOptions) error {
	// The team is read first, since the listing must have the work that its removals keep.
	team := w.space.team.Load()
	if d.place.settled.Load() == team {
		return nil
	}
	l, err := w.listing(ctx)
	if err != nil {
		return err
	}
	by := w.actor(ctx, l)
	by.Force = o.Force
	follow := func(m *membership.Amending) error {
		if team != w.space.team.Load() { // the next pass has the new one
			return nil
		}
		return team.Follow(m.Core, by, m.Emit)
	}

	_, amends, err := w.inspect(ctx, d, by)
	if amends {
		_, err = membership.Change(ctx, &d.stored, follow)
	}
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrLocked) { // Pending lists it
		err = nil
	}
	if err != nil || o.Key == nil {
		return err
	}

	by.Signer = team.Recovery.Device
	if _, amends, err := w.inspect(ctx, d, by); !amends {
		return err
	}
	return d.commitAs(ctx, *o.Key, func(m *membership.Amending) error { return cmp.Or(follow(m), m.Supply()) })
}

// tendNow is tend for a caller that goes on in any case.
func (w *Workspace) tendNow(ctx context.Context, d *privateDoc) {
	if err := w.tend(ctx, d, SettleOptions{}); err != nil {
		d.replica.log.Debug("give a document the members of its workspace", "doc", d.id, "err", err)
	}
}

// tendAll tends the documents that are here.
func (w *Workspace) tendAll(ctx context.Context, o SettleOptions) error {
	l, err := w.listing(ctx)
	if err != nil {
		return err
	}
	team := w.space.team.Load()
	docs := slices.DeleteFunc(w.present(ctx, l), func(d *privateDoc) bool { return d.place.settled.Load() == team })
	return each(ctx, docs, tendsMax, func(d *privateDoc) error {
		if err := w.tend(ctx, d, o); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrUnknown) { // Pending lists those
			return err
		}
		return nil
	})
}

// each calls f for all items, several at once, until ctx ends. It returns the first error, which stops no other call.
func each[T any](ctx context.Context, items []T, limit int, f func(T) error) error {
	var calls errgroup.Group
	calls.SetLimit(limit)
	for _, item := range items {
		if ctx.Err() == nil {
			calls.Go(func() error { return f(item) })
		}
	}
	return cmp.Or(calls.Wait(), ctx.Err())
}
