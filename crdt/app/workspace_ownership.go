package app

import "context"

// OwnNewDocs makes the workspace's owners own the documents that members create once they have heard of this call. Removing
// their creators then needs no recovery key. Only a workspace from release 0.6 or earlier needs the call.
//
// It needs the role Owner, and cannot be undone.
func (w *Workspace) OwnNewDocs(ctx context.Context) error { return w.space.OwnNewDocs(ctx) }

// Ownership says who owns the documents of a workspace.
type Ownership struct {
	// OwnsNew means that the workspace's owners own new documents: see [Workspace.OwnNewDocs].
	OwnsNew bool
	// Owned lists the documents on this device for which the removal of an ordinary member will need the recovery key.
	Owned []WorkspaceDoc
}

// Ownership returns who owns the documents. It loads all of them.
func (w *Workspace) Ownership(ctx context.Context) (Ownership, error) {
	o, err := w.space.Ownership(ctx)
	return Ownership{o.OwnsNew, workspaceDocsOf(o.Owned)}, err
}
