package replica

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// Need is what a document lacks to have the members of its workspace.
type Need = workspace.Need

// The needs.
const (
	NeedFetch   = workspace.NeedFetch   // the document is not on this device in full, or is damaged
	NeedIndex   = workspace.NeedIndex   // this device lacks a change of members that the document has
	NeedManager = workspace.NeedManager // a manager must amend it
	NeedOwner   = workspace.NeedOwner   // the same for an owner
	NeedKey     = workspace.NeedKey     // a removed or demoted member owns it: see SettleOptions.Key
	NeedCopy    = workspace.NeedCopy    // its entry is void, and this device may not list it: fork it, and forget it
)

// PendingDoc is a document whose members may differ from those of its workspace. It embeds a [WorkspaceDoc], and has a [Need].
type PendingDoc = spaces.PendingDoc

// Pending returns the documents that a change of members has not reached on this device, sorted. A removal is complete
// when there are none. A document that an absent member has created may add to them later.
func (w *Workspace) Pending(ctx context.Context) (list []PendingDoc, err error) {
	return w.inner.Pending(ctx)
}

// VoidRemovals returns the members that this device has removed or demoted in vain, as when another manager has promoted
// one at the same time. They have their roles in all documents, and read on, until a higher role removes them.
func (w *Workspace) VoidRemovals(ctx context.Context) (members []crdt.Device, err error) {
	return w.inner.VoidRemovals(ctx)
}

// SettleOptions configure [Workspace.Settle].
type SettleOptions struct {
	// Key, if not nil, is the workspace's recovery key. It takes documents from their removed or demoted creators, and
	// is not stored. Only an owner can use it.
	Key *RecoveryKey
	// Force gives up on commits that will never arrive. It takes the part of a document that has arrived for the whole.
	// With Key it also ends [NeedIndex], and then undoes any removal that this device has not heard of.
	Force bool
}

// Settle catches up with the connected members, gives all documents the members of the workspace as far as this device
// can, and returns [Workspace.Pending]. Run does the same in the background, but has no recovery key.
//
// It waits for the members as [Doc.Remove] does, and adds [NeedFetch] for a document whose version has not arrived.
func (w *Workspace) Settle(ctx context.Context, o SettleOptions) ([]PendingDoc, error) {
	return w.inner.Settle(ctx, spaces.SettleOptions{Key: signerOf(o.Key), Force: o.Force})
}

// WorkspaceRemoveOptions are the terms of [Workspace.Remove].
type WorkspaceRemoveOptions struct {
	Device bool         // as in RemoveOptions
	Key    *RecoveryKey // as in SettleOptions
	// Cut discards work, as in RemoveOptions. Its commits may be of the index and of any documents. A document with none of
	// them keeps what the member's first removal had seen of it, so [Removal.Commit] alone discards just the late work.
	Cut []commit.ID
}

// Remove is [Doc.Remove] for the index and all documents. It returns [Workspace.Pending] too: those documents take no
// edits on a device that knows of the removal. Once the index has the removal, an error or a crash does not undo it, and
// Run, Settle or another Remove completes it. Only another Remove completes a cut, which reaches the documents that are
// here. Those that the member has owned are added with [NeedKey] if the key is missing.
//
// With the recovery key, an owner can remove another owner.
func (w *Workspace) Remove(ctx context.Context, who commit.Author, o WorkspaceRemoveOptions) (Removal, []PendingDoc, error) {
	return w.removeIf(ctx, who, o, nil)
}

// removeIf is Remove with a condition, which it checks after the wait for the member's work. Nil is none.
func (w *Workspace) removeIf(ctx context.Context, who commit.Author, o WorkspaceRemoveOptions, check func() error) (removal Removal, _ []PendingDoc, err error) {
	var uncut []spaces.WorkspaceDoc
	err = w.inner.Call(ctx, "remove a member from", func(ctx context.Context, _ *workspace.Listing) (err error) {
		key := signerOf(o.Key)
		if err := w.inner.CheckKey(key); err != nil {
			return err
		}
		cut, indexCut, err := cutIn(ctx, w.inner, who, RemoveOptions{Device: o.Device, Cut: o.Cut})
		if err != nil {
			return err
		}

		removal, err = w.removeFromIndex(ctx, departure.Plan{Who: who, OneDevice: o.Device, Cut: indexCut, HasKey: key != nil}, key, check)
		if err != nil && !errors.Is(err, membership.ErrRemovedBefore) {
			return err
		}
		if err := w.inner.TendAll(ctx, spaces.SettleOptions{Key: key}); err != nil {
			return fmt.Errorf("the removal has not reached all documents; settle the workspace: %w", err)
		}
		if cut != nil {
			if uncut, err = w.inner.CutAll(ctx, cut, who, o.Device, key); err != nil {
				return fmt.Errorf("the cut has not reached all documents; repeat the removal: %w", err)
			}
		}

		for _, d := range w.inner.Entered() {
			removal.Missing = append(removal.Missing, w.index.replica.departures.Orphans(ctx, d, w.inner.Team().Members)...)
		}
		return nil
	})
	if err != nil {
		return removal, nil, err
	}
	pending, err := w.inner.PendingWith(ctx, uncut, NeedKey)
	return removal, pending, err
}

// cutIn sorts the commits of a removal's cut by document, and completes the part of the index. Both are nil without a cut.
func cutIn(ctx context.Context, w *spaces.Workspace, who commit.Author, o RemoveOptions) (cut spaces.Cut, inIndex []commit.ID, err error) {
	if len(o.Cut) == 0 {
		return nil, nil, nil
	}
	if cut, err = w.CutOf(ctx, o.Cut); err != nil {
		return nil, nil, err
	}
	inIndex, err = w.IndexCut(ctx, cut, who, o.Device)
	return cut, inIndex, err
}

func (w *Workspace) removeFromIndex(ctx context.Context, x departure.Plan, key ed25519.PrivateKey, check func() error) (Removal, error) {
	err := w.index.prepareDeparture(ctx, x)
	if err == nil && check != nil {
		err = check()
	}
	if err != nil {
		return Removal{}, err
	}
	role, err := stored.Query(ctx, &w.index.stored, func(s *stored.State) commit.Role { return x.Rank(s.Core) })
	if err != nil {
		return Removal{}, err
	}

	if x.HasKey && role == commit.Owner {
		e, err := w.inner.RemoveOwner(ctx, key, x.Who, x.OneDevice, x.Cut)
		if err != nil {
			return Removal{}, err
		}
		return removalOf(e), nil
	}
	return w.index.remove(ctx, x.Who, RemoveOptions{Device: x.OneDevice, Cut: x.Cut})
}
