package control

import (
	"context"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// WorkspaceOwnership says who owns the documents of a workspace.
type WorkspaceOwnership struct {
	OwnsNew bool           `json:"owns_new"` // the workspace's owners own new documents
	Owned   []WorkspaceDoc `json:"owned"`    // by other members, whose removal will need the recovery key
}

// OwnNewInWorkspace makes a workspace's owners own the documents that members create from now on. It cannot be undone.
func (c *Client) OwnNewInWorkspace(ctx context.Context, workspace string) error {
	return c.command(ctx, "workspace/own-new", url.Values{"workspace": {workspace}})
}

// WorkspaceOwnership returns who owns the documents of a workspace.
func (c *Client) WorkspaceOwnership(ctx context.Context, workspace string) (WorkspaceOwnership, error) {
	return get[WorkspaceOwnership](ctx, c, "workspace/ownership", url.Values{"workspace": {workspace}})
}

func workspaceOwnNew(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	return nil, w.OwnNewDocs(ctx)
}

func workspaceOwnership(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	o, err := w.Ownership(ctx)
	return WorkspaceOwnership{o.OwnsNew, convert(o.Owned, workspaceDocOf)}, err
}
