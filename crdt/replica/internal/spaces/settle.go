package spaces

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recovery"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// TendsMax is how many documents are amended at once, so that their writes share the disk's syncs.
const TendsMax = 16

// PendingDoc is a document whose members may differ from those of its workspace.
// replica.PendingDoc documents it.
type PendingDoc struct {
	WorkspaceDoc
	Need workspace.Need
}

// Pending returns the documents that a change of members has not reached on this device, sorted.
func (w *Workspace) Pending(ctx context.Context) (list []PendingDoc, err error) {
	err = w.Call(ctx, "check", func(ctx context.Context, l *workspace.Listing) error {
		me, _ := w.Team().Members.Find(w.index.set.Author)
		isReader := me.Role == commit.Read && !me.Keeper
		for _, d := range w.Present(ctx, l) {
			if w.IsSpared(ctx, l, d.id) { // no manager has it
				continue
			}
			need, _, err := w.inspect(ctx, d, w.actor())
			if err != nil || d.IsArriving() {
				need = workspace.NeedFetch
			}
			if isReader && !l.Has(d.id) && w.isStranded(ctx, d, need) {
				need = workspace.NeedCopy
			}
			if need == workspace.NeedFetch && !w.isInUse(l, d.id) { // the others may have dropped it
				continue
			}
			if need != "" {
				list = append(list, PendingDoc{entryOf(l, d.id), need})
			}
		}
		for _, id := range l.IDs() {
			if w.space.doc(id) == nil && w.isInUse(l, id) {
				list = append(list, PendingDoc{entryOf(l, id), workspace.NeedFetch})
			}
		}
		return cmp.Or(ctx.Err(), w.index.stored.CheckRemoved())
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b PendingDoc) int { return a.Compare(b.WorkspaceDoc) })
	return slices.Compact(list), nil
}

// isStranded reports whether an unlisted document on a reader's device waits for a role that will never hear of it.
// A creator who may still write would list it.
func (w *Workspace) isStranded(ctx context.Context, d *Doc, need workspace.Need) bool {
	if need != workspace.NeedManager && need != workspace.NeedOwner {
		return need == workspace.NeedKey
	}
	creatorOf := func(s *stored.State) commit.Author { return roster.Authority(s.Core).Entry(0).Author }
	creator, err := stored.Query(ctx, d.stored, creatorOf) // after an error the document keeps its need
	return err == nil && w.Team().Role(creator) < commit.Write
}

// VoidRemovals returns the members that this device has removed or demoted in vain, as when another manager has promoted
// one at the same time.
func (w *Workspace) VoidRemovals(ctx context.Context) (members []crdt.Device, err error) {
	err = w.Call(ctx, "check", func(context.Context, *workspace.Listing) error {
		members = w.Team().VoidRemovals(w.index.set.Author)
		return nil
	})
	return members, err
}

// SettleOptions configure [Workspace.Settle].
// replica.SettleOptions documents it.
type SettleOptions struct {
	Key   ed25519.PrivateKey
	Force bool
}

// Settle catches up with the connected members, gives all documents the members of the workspace as far as this device
// can, and returns [Workspace.Pending].
func (w *Workspace) Settle(ctx context.Context, o SettleOptions) ([]PendingDoc, error) {
	how := ReportedOnly
	if o.Key != nil { // after a recovery, no member's copies name this device
		how = UnreportedToo
	}
	unfetched, err := w.settle(ctx, o, how)
	if err != nil {
		return nil, err
	}
	return w.PendingWith(ctx, unfetched, workspace.NeedFetch)
}

func (w *Workspace) settle(ctx context.Context, o SettleOptions, how Depth) (unfetched []WorkspaceDoc, err error) {
	err = w.Call(ctx, "settle", func(ctx context.Context, _ *workspace.Listing) (err error) {
		if err := w.CheckKey(o.Key); err != nil {
			return err
		}
		c := w.index.spaces.NewCatchUp(how)
		c.signer = o.Key

		if err := c.FetchRoots(ctx, w.index); err != nil {
			return err
		}
		if unfetched, err = c.FetchDocs(ctx, w); err != nil {
			return err
		}
		if c.Lacks(w.index.id) {
			unfetched = append(unfetched, WorkspaceDoc{w.index.id, w.index.stored.Name()})
		}
		if o.Force {
			if err := w.ForEach(ctx, func(d *Doc) error { return d.SetArrived(ctx) }); err != nil {
				return err
			}
		}
		return w.TendAll(ctx, o)
	})
	return unfetched, err
}

// PendingWith returns Pending with further documents that have one need.
func (w *Workspace) PendingWith(ctx context.Context, docs []WorkspaceDoc, need workspace.Need) ([]PendingDoc, error) {
	list, err := w.Pending(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		if more := (PendingDoc{d, need}); !slices.Contains(list, more) {
			list = append(list, more)
		}
	}
	slices.SortStableFunc(list, func(a, b PendingDoc) int { return a.Compare(b.WorkspaceDoc) })
	return list, nil
}

// CheckKey refuses a recovery key that this device cannot use. Nil passes.
func (w *Workspace) CheckKey(key ed25519.PrivateKey) error {
	if key == nil {
		return nil
	}
	if err := w.checkOwnKey(key); err != nil {
		return err
	}
	if w.me().Role < commit.Owner {
		return fmt.Errorf("only an owner's device uses the recovery key; to replace a lost one, recover the workspace: %w", crdt.ErrRole)
	}
	return nil
}

// checkOwnKey refuses the recovery key of another workspace.
func (w *Workspace) checkOwnKey(key ed25519.PrivateKey) error {
	if commit.AuthorOf(key) != w.Team().Recovery.Device {
		return fmt.Errorf("%w: it belongs to another workspace", recovery.ErrRecoveryKey)
	}
	return nil
}

// actor returns this device without the recovery key.
func (w *Workspace) actor() workspace.Actor {
	return workspace.Actor{Device: w.index.set.Author, Signer: w.index.set.Author}
}

// isSettled reports whether the document is known to have the members of a team.
func (d *Doc) isSettled(team *workspace.Team) bool {
	settled := d.settled.Load()
	return settled != nil && team != nil && settled.Digest == team.Digest
}

// inspect returns what a document needs, and whether the actor has an amendment for it. It loads no settled document.
func (w *Workspace) inspect(ctx context.Context, d *Doc, by workspace.Actor) (need workspace.Need, amends bool, err error) {
	if d.isSettled(w.Team()) && d.stored.Damage() == nil {
		return "", false, nil
	}
	turn, err := d.stored.TakeTurn(ctx) // only amendments on disk complete a removal
	if err != nil {
		return "", false, err
	}
	defer turn.End()
	err = turn.Use(ctx, func(s *stored.State) error {
		team := w.Team()
		review := reviewBy(s, team)
		need = review.Need()
		_, amends = review.Next(s.Core, by)
		if need == "" && !amends {
			d.settled.Store(team)
			if s.Core.Locked() == 0 { // an amendment may wait for a key
				d.mesh.NoteSettled(team.Digest)
			}
		}

		// The team's change may have ended a hold.
		d.supplier.SupplySoon(s)
		if d.hold(s) == nil {
			d.stored.CorrectSoon(s)
		}
		return nil
	})
	return need, amends, err
}

// tend gives a document the members of the workspace, as far as this device and the options can. It starts no epoch:
// the next edit does, and most documents get none before the next change.
func (w *Workspace) tend(ctx context.Context, d *Doc, o SettleOptions) error {
	team := w.Team()
	if d.isSettled(team) {
		return nil
	}
	by := w.actor()
	by.Force = o.Force
	follow := func(m *membership.Amending) error {
		if team != w.Team() { // the next pass has the new one
			return nil
		}
		return team.Follow(m.Core, by, m.Emit)
	}

	_, amends, err := w.inspect(ctx, d, by)
	if amends {
		_, err = membership.Change(ctx, d.stored, follow)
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
	return d.Recovery().CommitAs(ctx, o.Key, func(m *membership.Amending) error { return cmp.Or(follow(m), m.Supply()) })
}

// TendNow is tend for a caller that goes on in any case.
func (w *Workspace) TendNow(ctx context.Context, d *Doc) {
	if err := w.tend(ctx, d, SettleOptions{}); err != nil {
		d.set.Log.Debug("give a document the members of its workspace", "doc", d.id, "err", err)
	}
}

// TendAll tends the documents that are here.
func (w *Workspace) TendAll(ctx context.Context, o SettleOptions) error {
	l, err := w.listing(ctx)
	if err != nil {
		return err
	}
	team := w.Team()
	docs := slices.DeleteFunc(w.Present(ctx, l), func(d *Doc) bool { return d.isSettled(team) })
	return Each(ctx, docs, TendsMax, func(d *Doc) error { return w.tendIntact(ctx, d, o) })
}

// tendIntact is tend without an error for a document that is damaged or gone, since Pending lists those.
func (w *Workspace) tendIntact(ctx context.Context, d *Doc, o SettleOptions) error {
	err := w.tend(ctx, d, o)
	if isAbsent(err) {
		return nil
	}
	return err
}

// Each calls f for all items, several at once, until ctx ends. It returns the first error, which stops no other call.
func Each[T any](ctx context.Context, items []T, limit int, f func(T) error) error {
	var calls errgroup.Group
	calls.SetLimit(limit)
	for _, item := range items {
		if ctx.Err() == nil {
			calls.Go(func() error { return f(item) })
		}
	}
	return cmp.Or(calls.Wait(), ctx.Err())
}
