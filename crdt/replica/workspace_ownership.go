package replica

import (
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// OwnNewDocs makes the workspace's owners own the documents that members create once they have heard of this call. Removing
// their creators then needs no recovery key. Only a workspace from release 0.6 or earlier needs the call.
//
// It cannot be undone. The error is [crdt.ErrRole] unless this device is an owner.
func (w *Workspace) OwnNewDocs(ctx context.Context) error {
	return w.inner.Call(ctx, "own the new documents of", func(ctx context.Context, _ *workspace.Listing) error {
		_, err := membership.Change(ctx, &w.index.stored, func(m *membership.Amending) error {
			team := w.inner.Team()
			notice, err := team.Delegate(m.Device)
			if err != nil || team.Delegates() {
				return err
			}
			return m.Amend(notice)
		})
		return err
	})
}

// Ownership says who owns the documents of a workspace.
type Ownership struct {
	// OwnsNew means that the workspace's owners own new documents: see [Workspace.OwnNewDocs].
	OwnsNew bool
	// Owned lists the documents on this device, deleted ones too, that a member owns who is no owner of the workspace.
	// That member's removal will need the recovery key.
	Owned []WorkspaceDoc
}

// Ownership returns who owns the documents. It loads all of them.
func (w *Workspace) Ownership(ctx context.Context) (o Ownership, err error) {
	err = w.inner.Call(ctx, "find the owners in", func(ctx context.Context, l *workspace.Listing) error {
		team := w.inner.Team()
		ordinary := team.Members.Filter(func(m crdt.Device) bool { return m.Role < commit.Owner })
		docs := slices.Concat(w.inner.InUse(ctx, l), w.inner.InTrash(ctx, l))
		owned, err := spaces.OwnedBy(ctx, docs, ordinary)
		if err != nil {
			return err
		}
		o = Ownership{team.Delegates(), w.inner.Entries(l, owned)}
		return ctx.Err()
	})
	return o, err
}
