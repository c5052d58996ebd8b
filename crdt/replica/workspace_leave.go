package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ErrNoWriter means that a reader has not left a workspace, since only a writer can take its request to be removed.
var ErrNoWriter = errors.New("no writer is online to take this reader's request to be removed")

var errInvitedAgain = errors.New("the member's request to leave no longer stands")

// LeaveOptions are the terms of [Workspace.Leave].
type LeaveOptions struct {
	// Force gives up what an [UnsentError] names, and a reader's request that no writer takes. The edits of documents in
	// use are delivered in any case.
	Force bool
}

// UnsentError means that this device may have the only copy of some edits or attachments of these documents.
type UnsentError struct{ Docs []WorkspaceDoc }

func (e *UnsentError) Error() string {
	return "no other device is known to have all edits and attachments of " + spaces.NamesOf(e.Docs)
}

// Left is the outcome of [Workspace.Leave].
type Left struct {
	// Asked means that another member or a keeper has this device's request to be removed. A reader who has left by
	// force without that stays a member until a manager is told.
	Asked bool
	// Owned lists the documents that the member owns. Once it is removed, they are read-only until an owner has
	// settled the workspace with the recovery key.
	Owned []WorkspaceDoc
}

// Leave delivers this device's edits, asks for the removal of its person, and forgets the workspace. The next device with
// a higher role that has those edits makes the removal while its Run runs. Stop editing before the call.
//
// Leave waits as [Workspace.WaitDelivered] does, and forgets nothing after an error. The request may stand by then: repeat
// the call. The error is [crdt.ErrRole] for an owner, whom only [Workspace.TakeOver] replaces, [ErrNoWriter] for a reader,
// or an [UnsentError].
//
// A manager's linked device asks only for its own removal. The person's first device asks for all.
func (w *Workspace) Leave(ctx context.Context, o LeaveOptions) (left Left, err error) {
	err = w.inner.Call(ctx, "leave", func(ctx context.Context, l *workspace.Listing) error {
		me := w.index.replica.author
		if err := w.inner.Team().CheckLeave(me); err != nil {
			return err
		}

		// A manager may act on the request before the last delivery ends, or before the call is repeated.
		err := w.handIn(ctx, l, o)
		left.Asked = w.inner.Team().HasAsked(me)
		_, removed := w.index.Removed()
		if isFulfilled := left.Asked && removed; err != nil && !isFulfilled {
			return err
		}

		if !left.Asked && w.inner.Team().Role(me) == commit.Read {
			left.Asked = w.inner.AskThroughWriter(ctx)
			if !left.Asked && !o.Force {
				return cmp.Or(ctx.Err(), ErrNoWriter)
			}
		}

		docs := slices.Concat(w.inner.InUse(ctx, l), w.inner.InTrash(ctx, l))
		owned, err := spaces.OwnedBy(ctx, docs, w.inner.Team().RequestOf(me).Leaving)
		left.Owned = w.inner.Entries(l, owned)
		return err
	})
	if err != nil {
		return Left{}, err
	}
	return left, w.Forget(ctx)
}

// handIn delivers all that only this device has, and then a writer's request to be removed.
func (w *Workspace) handIn(ctx context.Context, l *workspace.Listing, o LeaveOptions) error {
	if err := w.deliverAll(ctx, l); err != nil {
		return err
	}

	// The others may have dropped a deleted document, and fetch an attachment only if they choose. So neither is awaited.
	trash := w.inner.InTrash(ctx, l)
	undelivered := w.offerBriefly(ctx, l, trash)
	docs := without(slices.Concat(w.inner.InUse(ctx, l), trash), undelivered)
	if unsent := slices.Concat(undelivered, w.withUnsent(ctx, docs)); len(unsent) > 0 && !o.Force {
		return &UnsentError{w.inner.Entries(l, unsent)}
	}

	if w.inner.Team().Role(w.index.replica.author) < commit.Write {
		return ctx.Err()
	}
	if err := w.inner.AskToLeave(ctx, l, docs); err != nil {
		return err
	}
	return w.deliverAll(ctx, l)
}

// without returns those of some documents that are not among the others.
func without(docs, others []*spaces.Doc) []*spaces.Doc {
	return slices.DeleteFunc(slices.Clone(docs), func(d *spaces.Doc) bool { return slices.Contains(others, d) })
}

// offerBriefly delivers documents for up to deliveryTime, and returns those that no member confirms afterwards.
func (w *Workspace) offerBriefly(ctx context.Context, l *workspace.Listing, docs []*spaces.Doc) []*spaces.Doc {
	brief, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	if len(docs) == 0 || w.deliver(brief, l, docs) == nil {
		return nil
	}
	return w.inner.Unconfirmed(ctx, docs)
}

// TakeOver makes this member an owner by the recovery key, and removes another owner with all devices, as
// [Workspace.Remove] does with that key. Unlike a recovery, it fetches that owner's edits and takes no device for lost.
// It runs on the heir's device, since a removed one can deliver nothing.
//
// After an error this device may be a second owner: repeat the call. The former owner must destroy all copies of the key,
// which cannot be changed.
func (w *Workspace) TakeOver(ctx context.Context, owner commit.Author, key RecoveryKey) (Removal, []PendingDoc, error) {
	if err := w.inner.Inherit(ctx, key.signing(), owner); err != nil {
		return Removal{}, nil, err
	}
	return w.Remove(ctx, owner, WorkspaceRemoveOptions{Key: &key})
}

func (l library) Dismiss(ctx context.Context, inner *spaces.Workspace, request workspace.Request) error {
	w := l.r.exportWorkspace(inner)
	if w == nil { // it has just been forgotten
		return nil
	}
	_, _, err := w.removeIf(ctx, request.Device, WorkspaceRemoveOptions{Device: request.OneDevice}, func() error {
		if !inner.Team().HasAsked(request.Device) {
			return errInvitedAgain
		}
		return nil
	})
	return err
}
