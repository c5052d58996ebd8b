package app

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// LeaveOptions are the terms of [Workspace.Leave].
type LeaveOptions = replica.LeaveOptions

// UnsentError means that this device may have the only copy of some edits or attachments. Repeat the call once a keeper
// or member has them. LeaveOptions.Force and Forget give them up.
type UnsentError = replica.UnsentError

// Left is the outcome of [Workspace.Leave].
type Left struct {
	// Asked means that the request to be removed is delivered. A reader who has left by force without that must tell
	// a manager.
	Asked bool
	// Owned lists the documents that the member owns. After the removal, an owner must call [Workspace.Settle]
	// with the recovery key, or they stay read-only.
	Owned []WorkspaceDoc
}

// Leave delivers this device's edits, asks for the member's removal, and forgets the workspace. A manager's device then
// removes the member by itself; for a manager it takes an owner's. Stop editing before the call.
//
// Leave waits until another member or a keeper is online. After an error nothing is forgotten: repeat the call. It is
// [ErrRole] for an owner, whom only [Workspace.TakeOver] replaces, [ErrNoWriter] for a reader, or an [UnsentError].
func (w *Workspace) Leave(ctx context.Context, o LeaveOptions) (Left, error) {
	left, err := w.space.Leave(ctx, o)
	return Left{left.Asked, workspaceDocsOf(left.Owned)}, err
}

// TakeOver makes this member an owner by the recovery key, and removes the owner with this ID, as [Workspace.Remove]
// does. That owner then calls [Workspace.Forget], and must destroy all copies of the key, which cannot be changed.
func (w *Workspace) TakeOver(ctx context.Context, owner, key string) (Removal, error) {
	who, err := parseMember(owner)
	if err != nil {
		return Removal{}, err
	}
	recovery, err := replica.ParseRecoveryKey(key)
	if err != nil {
		return Removal{}, err
	}
	removal, left, err := w.space.TakeOver(ctx, who, recovery)
	pending, err := pendingOf(left, err)
	return Removal{revokedOf(removal), pending}, err
}
